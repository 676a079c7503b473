package notify

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

func TestURLsThatAreRefused(t *testing.T) {
	const mail = "/?from=buoy@example.com&to=ops@example.com"
	for url, want := range map[string]string{
		"":                                                  "unknown scheme; allowed: smtp",
		"mailto:hushhush@example.com":                       "not a URL",
		"https://hooks.example.com/hushhush":                "unknown scheme",
		"smtp://user:hush%zz@host" + mail:                   "not a URL",
		"smtp://user:hush/hush@host" + mail:                 "not a URL",
		"smtp://" + mail:                                    "host is missing",
		"smtp://host":                                       "from: missing",
		"smtp://host/?from=buoy@example.com":                "to: missing",
		"smtp://host/?from=hushhush&to=a@b.c":               "from: missing or not",
		"smtp://host" + mail + ",hushhush":                  "to: missing or not",
		"smtp://host/hushhush?from=a@b.c&to=a@b.c":          "allowed after the host",
		"smtp://host:0" + mail:                              "port",
		"smtp://host:70000" + mail:                          "port",
		"smtp://user@host" + mail:                           "user and password must both be set",
		"smtp://:hushhush@host" + mail:                      "user and password must both be set",
		"smtp://user:hushhush@host" + mail + "&starttls=no": "sent unencrypted",
		"smtp://host" + mail + "&starttls=hushhush":         "starttls: allowed",
		"smtps://host" + mail + "&starttls=no":              "starttls: allowed",
		"smtp://host" + mail + "&hushhush=1":                "allowed after ?",
		"smtp://host" + mail + "&to=hush@a.b":               "each once",
		"slack://hushhush":                                  "slack://T000/B000/XXXX",
		"slack://T0/B0/hushhush/more":                       "slack://T000/B000/XXXX",
		"generic+https://":                                  "generic+https://host/path",
		"slack+https:///hushhush":                           "slack+https://host/path",
		"slack+http://host/hushhush":                        "unknown scheme",
		"generic+ftp://host/hushhush":                       "unknown scheme",
	} {
		err := CheckURL(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want %q and no secret", url, err, want)
		}
	}
}

func TestURLsThatAreTaken(t *testing.T) {
	const mail = "/?from=buoy@example.com&to=ops@example.com"
	for url, name := range map[string]string{
		"smtp://mail.example.com" + mail:                            "smtp://mail.example.com:587",
		"smtp://user:hushhush@[2001:db8::1]:25" + mail:              "smtp://[2001:db8::1]:25",
		"smtps://user:hushhush@mail.example.com" + mail:             "smtps://mail.example.com:465",
		"smtp://127.0.0.1:25" + mail + "&starttls=no":               "smtp://127.0.0.1:25",
		"slack://T0/B0/hushhush":                                    "slack://hooks.slack.com",
		"slack://hook:T0-B0-hushhush@webhook":                       "slack://hooks.slack.com",
		"generic+https://user:hushhush@example.com:8443/hush?h=ush": "generic+https://example.com:8443",
		"generic+http://127.0.0.1:9000":                             "generic+http://127.0.0.1:9000",
	} {
		to, err := parseTarget(url)
		if err != nil || to.displayName() != name {
			t.Errorf("%s: %v", url, err)
			continue
		}
	}
}

func TestAlertsFromAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "alerts")
	write := func(text string, mode os.FileMode) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
	}
	refuse := func(want string) {
		t.Helper()
		_, err := NewAlerts([]string{"smtp://127.0.0.1:25/?from=a@b.c&to=d@e.f&starttls=no", "file:" + path}, nil)
		var wrong *Error
		if !errors.As(err, &wrong) || wrong.Key != "alerts[1]" || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refuse("file " + path + ": does not exist; write the URLs into it")
	write("slack://T0/B0/hushhush\n", 0o640)
	refuse("mode 0640")
	write("\n# nothing\n", 0o600)
	refuse("contains no URL")
	write("# comment\n\nslack://T0/B0/hushhush\nslack://hush\n", 0o600)
	refuse(path + ": line 4: expected slack://")
	write("\"slack://T0/B0/hushhush\"\n", 0o600)
	refuse("line 1: not a URL; allowed: smtp://, smtps://, slack://, slack+https://, generic+https://, without quotes")
	write("generic+https://example.com/hush\u200bhush\n", 0o600)
	refuse("line 1: contains an invisible character (U+200B)")

	write("\ufeff# comment\r\n\r\n  slack://T0/B0/hushhush  \r\ngeneric+https://example.com/hush\n", 0o600)
	targets, err := loadTargets([]string{"file:" + path})
	if err != nil || len(targets) != 2 || targets[0].displayName() != "slack://hooks.slack.com" || targets[1].displayName() != "generic+https://example.com" {
		t.Errorf("%v, %v", targets, err)
	}
}

func TestTargetThatIsListedTwiceCountsOnce(t *testing.T) {
	const server = "smtp://host/?from=buoy@example.com&to="
	targets, err := loadTargets([]string{server + "a@example.com", server + "b@example.com", server + "a@example.com"})
	if err != nil || len(targets) != 2 {
		t.Errorf("%d targets, %v", len(targets), err)
	}
}

// writeURLs writes a file of URLs, and returns its entry.
func writeURLs(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "alerts")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return "file:" + path
}

func TestSeverityAsPeopleTypeIt(t *testing.T) {
	const url = "smtp://host/?from=buoy@example.com&to=a@example.com, critical@example.com"
	for before, want := range map[string]view.Severity{
		"": "", " \t": "", "info ": view.SeverityInfo, "warning ": view.SeverityWarning,
		"critical ": view.SeverityCritical, "critical\t": view.SeverityCritical, "  Critical   ": view.SeverityCritical,
		"CRITICAL: ": view.SeverityCritical, "critical:": view.SeverityCritical, "critical : ": view.SeverityCritical,
	} {
		for _, entry := range []string{before + url, writeURLs(t, "\ufeff"+before+url+" \r\n")} {
			targets, err := loadTargets([]string{entry})
			if err != nil || len(targets) != 2 {
				t.Fatalf("%q: %d targets, %v", before, len(targets), err)
			}
			for _, got := range targets {
				if got.least != want || got.url != url {
					t.Errorf("%q: %q for %q, want %q", before, got.least, got.url, want)
				}
			}
		}
	}
}

func TestLeastSeverityOfEachTarget(t *testing.T) {
	const one, two = "slack://T0/B0/hushhush", "generic+https://example.com/hush"
	file := writeURLs(t, one+"\ninfo "+two)
	for name, tc := range map[string]struct {
		entries []string
		want    []view.Severity
	}{
		"a file":                 {[]string{file}, []view.Severity{"", "info"}},
		"a word before the file": {[]string{"critical " + file}, []view.Severity{"critical", "info"}},
		"the lower one first":    {[]string{"warning " + one, "critical " + one}, []view.Severity{"warning"}},
		"the lower one last":     {[]string{"critical " + one, "warning " + one}, []view.Severity{"warning"}},
		"once without a word":    {[]string{"critical " + one, file}, []view.Severity{"", "info"}},
	} {
		targets, err := loadTargets(tc.entries)
		var got []view.Severity
		for _, each := range targets {
			got = append(got, each.least)
		}
		if err != nil || !slices.Equal(got, tc.want) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, tc.want)
		}
	}
}

func TestWrongSeverities(t *testing.T) {
	const url, allowed = "slack://T0/B0/hushhush", "; allowed: one of info, warning and critical"
	for line, want := range map[string]string{
		"hush " + url:             "unknown word before the URL" + allowed,
		"hush:\t" + url:           "unknown word before the URL" + allowed,
		"criticals " + url:        "unknown word before the URL" + allowed,
		"warning critical " + url: "unknown word before the URL" + allowed,
		"warning,critical " + url: "unknown word before the URL" + allowed,
		"critical":                "no URL follows the severity" + allowed,
		"Critical: \r\n" + url:    "no URL follows the severity" + allowed,
		"critical\u00a0" + url:    "contains a no-break space",
		"critical slack://hush":   "expected slack://",
	} {
		_, err := loadTargets([]string{writeURLs(t, "# pager\n"+line)})
		if err == nil || !strings.Contains(err.Error(), "line 2: "+want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v, want %q and no secret", line, err, want)
		}
	}
}
