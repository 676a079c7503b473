package notify

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/mail"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// parseTarget returns the target for an alert URL. Its error does not quote the URL, which may hold a password.
func parseTarget(raw string) (target, error) {
	if char := textfile.Lookalike(raw); char != "" {
		return nil, remedy.Add(errors.New("contains "+char), "remove it")
	}
	raw = strings.TrimSpace(raw)
	if strings.HasPrefix(raw, "smtp") {
		raw = strings.ReplaceAll(raw, "\t", " ") // url.Parse accepts spaces in a query, but no tabs.
	}
	u, err := url.Parse(raw)
	if err != nil || u.Opaque != "" {
		return nil, remedy.Add(errors.New("not a URL"),
			"allowed: smtp://, smtps://, slack://, slack+https://, generic+https://, without quotes; "+
				"write @ in a password as %%40, and / as %%2F")
	}
	switch u.Scheme {
	case "smtp", "smtps":
		return parseMailURL(u)
	case "slack":
		return parseSlackURL(raw)
	case "slack+https":
		return parseWebhookURL(u, slackBody)
	case "generic+https", "generic+http":
		return parseWebhookURL(u, genericBody)
	}
	return nil, remedy.Add(errors.New("unknown scheme"),
		"allowed: smtp, smtps, slack, slack+https, generic+https, generic+http")
}

// parseMailURL reads smtp://[user:password@]host[:port]/?from=ADDRESS&to=ADDRESS[,ADDRESS].
func parseMailURL(u *url.URL) (target, error) {
	m := &mailer{scheme: u.Scheme, host: u.Hostname(), port: 587, account: newMailAccount()}
	if u.Scheme == "smtps" {
		m.port = 465
	}
	query, err := parseMailQuery(u.RawQuery)
	if err != nil {
		return nil, err
	}
	switch value := query.Get("starttls"); {
	case value == "no" && u.Scheme == "smtp":
		m.noTLS = true
	case value != "" && value != "yes":
		return nil, errors.New("starttls: allowed: yes (the default) and, with smtp://, no")
	}
	m.port, err = parsePort(u, m.port)
	if err != nil {
		return nil, err
	}
	m.user = u.User.Username()
	m.password, _ = u.User.Password()
	switch {
	case m.host == "":
		return nil, errors.New("the host is missing: smtp://user:password@host:2525/?from=ADDRESS&to=ADDRESS")
	case u.Path != "" && u.Path != "/":
		return nil, errors.New("allowed after the host are :port and /?from=ADDRESS&to=ADDRESS")
	case (m.user == "") != (m.password == ""):
		return nil, errors.New("user and password must both be set: smtp://user:password@host")
	case m.user != "" && m.noTLS:
		return nil, remedy.Add(errors.New("with starttls=no the password would be sent unencrypted"), "remove starttls")
	}
	m.from, err = parseMailAddress("from", query.Get("from"))
	if err != nil {
		return nil, err
	}
	m.to, err = parseRecipients(query.Get("to"))
	if err != nil {
		return nil, err
	}
	redact.Remember(m.password)
	m.redact = newRedactor(m.password, base64.StdEncoding.EncodeToString([]byte(m.password)),
		base64.StdEncoding.EncodeToString([]byte("\x00"+m.user+"\x00"+m.password)))
	return m, nil
}

// encodedSeparator matches a comma and spaces as a program's URL encoder writes them.
var encodedSeparator = regexp.MustCompile(`\+*%2[Cc]\+*`)

// parseMailQuery returns the keys and values in raw, without the spaces around them. A + stays a plus sign, as in
// ops+lb@example.com, unless it is part of an encodedSeparator.
func parseMailQuery(raw string) (url.Values, error) {
	typed, err := url.ParseQuery(strings.ReplaceAll(encodedSeparator.ReplaceAllString(raw, ","), "+", "%2B"))
	if err != nil {
		return nil, errors.New("what follows ? is not from=ADDRESS&to=ADDRESS,ADDRESS")
	}
	query := url.Values{}
	for key, values := range typed {
		key = strings.TrimSpace(key)
		if !slices.Contains([]string{"from", "to", "starttls"}, key) || len(values) != 1 || query.Has(key) {
			return nil, remedy.Add(errors.New("allowed after ? are from, to, starttls, each once"), mailQueryExample)
		}
		query.Set(key, strings.TrimSpace(values[0]))
	}
	return query, nil
}

const mailQueryExample = "expected ?from=buoy@example.com&to=ops@example.com,oncall@example.com"

// recipientSeparator matches a comma, with any spaces and spare commas that follow it.
var recipientSeparator = regexp.MustCompile(`,[,\s]*`)

// parseRecipients returns the addresses in list, each once.
func parseRecipients(list string) ([]string, error) {
	var all []string
	for _, text := range recipientSeparator.Split(strings.Trim(list, ", \t"), -1) {
		to, err := parseMailAddress("to", text)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(all, func(other string) bool { return strings.EqualFold(other, to) }) {
			all = append(all, to)
		}
	}
	return all, nil
}

// parseMailAddress returns the mail address in text, the query value of key.
func parseMailAddress(key, text string) (string, error) {
	a, err := mail.ParseAddress(strings.TrimSpace(text))
	if err != nil || a.Name != "" || strings.Contains(a.Address, " ") {
		return "", remedy.Add(fmt.Errorf("%s: missing or not a mail address", key), mailQueryExample)
	}
	return a.Address, nil
}

// parsePort returns the port of u, or defaultPort if u has no port.
func parsePort(u *url.URL, defaultPort int) (int, error) {
	if u.Port() == "" {
		return defaultPort, nil
	}
	n, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil || n == 0 {
		return 0, errors.New("the port is not 1..65535")
	}
	return int(n), nil
}

// slackToken matches the three parts of a Slack webhook, written as slack://hook:T0-B0-X@webhook or
// slack://T0/B0/X.
var slackToken = regexp.MustCompile(`^slack://(?:hook:([A-Z0-9]+)-([A-Z0-9]+)-([A-Za-z0-9]+)@webhook/?|([A-Z0-9]+)/([A-Z0-9]+)/([A-Za-z0-9]+))$`)

// slackBase is the common part of the URLs of Slack's webhooks.
const slackBase = "https://hooks.slack.com/services/"

func parseSlackURL(raw string) (target, error) {
	m := slackToken.FindStringSubmatch(raw)
	if m == nil {
		return nil, errors.New("expected slack://T000/B000/XXXX for the webhook https://hooks.slack.com/services/T000/B000/XXXX")
	}
	parts := m[1:4]
	if parts[0] == "" {
		parts = m[4:7]
	}
	address := slackBase + strings.Join(parts, "/")
	return &webhook{"slack://hooks.slack.com", address, slackBody, newRedactor(append(parts, address)...)}, nil
}

// parseWebhookURL reads FORMAT+https://host/path. body returns a message in that format.
func parseWebhookURL(u *url.URL, body func(message) any) (target, error) {
	format, scheme, _ := strings.Cut(u.Scheme, "+")
	if u.Hostname() == "" || u.Fragment != "" {
		return nil, fmt.Errorf("expected %s+https://host/path", format)
	}
	if _, err := parsePort(u, 443); err != nil {
		return nil, err
	}
	name := u.Scheme + "://" + u.Host
	to := *u
	to.Scheme = scheme
	// Everything but the scheme and the host may be secret.
	secrets := []string{to.String(), to.RequestURI(), strings.Trim(to.Path, "/"), to.RawQuery}
	secrets = append(secrets, strings.Split(to.EscapedPath(), "/")...)
	for name, values := range to.Query() {
		redact.RememberLabelled(name + "=" + values[0])
		secrets = append(secrets, values...)
	}
	if strings.Trim(to.Path, "/") != "" {
		redact.Remember(to.Host + to.Path) // The path may be an ordinary word, and still the only secret.
	}
	if password, ok := u.User.Password(); ok {
		redact.Remember(password)
		secrets = append(secrets, password, u.User.String())
	}
	return &webhook{name, to.String(), body, newRedactor(secrets...)}, nil
}

// maxAnswer is the maximum length, in characters, of a message that quotes a server's answer.
const maxAnswer = 600

// newRedactor returns a function that replaces secrets in the errors of servers and libraries, and makes each error one
// printable line. Secrets of fewer than four bytes stay, because they would match other text. It also has the
// secrets removed from the output of programs.
func newRedactor(secrets ...string) func(error) error {
	redact.RememberLikely(secrets...)
	var pairs []string
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, s := range secrets {
		for _, form := range []string{s, url.QueryEscape(s), url.PathEscape(s)} {
			if len(form) >= 4 {
				pairs = append(pairs, form, redact.Placeholder)
			}
		}
	}
	r := strings.NewReplacer(pairs...)
	return func(err error) error {
		if wrapped, ok := errors.AsType[*url.Error](err); ok { // "Post "URL": cause"
			err = wrapped.Err
		}
		return errors.New(oneline.Within(r.Replace(err.Error()), maxAnswer))
	}
}
