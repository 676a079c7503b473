package redact

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// wantRedacted fails unless Text turns each text into its value. In that value, # stands for the Placeholder. A second
// redaction must change nothing.
func wantRedacted(t *testing.T, cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		want = strings.ReplaceAll(want, "#", Placeholder)
		if got := Text(text); got != want {
			t.Errorf("%q:\n got %q\nwant %q", text, got, want)
		} else if again := Text(got); again != got {
			t.Errorf("%q: a second redaction gives %q", got, again)
		}
	}
}

func TestHeaders(t *testing.T) {
	wantRedacted(t, map[string]string{
		"+ curl -H Authorization: Bearer hush https://api/v2":            "+ curl -H Authorization: # https://api/v2",
		"+ curl -H Authorization: Bearer  https://api/v2":                "+ curl -H Authorization: Bearer  https://api/v2",
		"+ curl -H 'Authorization: Bearer hush' https://api/v2":          "+ curl -H 'Authorization: #' https://api/v2",
		"+ curl -H Authorization: hush -d @-":                            "+ curl -H Authorization: # -d @-",
		"+ curl -H Authorization: token hush -d @-":                      "+ curl -H Authorization: # -d @-",
		"> authorization: Basic aHVzaA==\r\n> Accept: */*":               "> authorization: #\r\n> Accept: */*",
		"Proxy-Authorization: SSWS hush was refused with 407":            "Proxy-Authorization: # was refused with 407",
		`Authorization: Digest username="me", response="hush" sent`:      `Authorization: #" sent`,
		`{"Authorization": "Bearer hush", "status": 401}`:                `{"Authorization": "#", "status": 401}`,
		"{'X-Auth-Token': 'hush'}":                                       "{'X-Auth-Token': '#'}",
		"-H X-Api-Key: hush https://api/":                                "-H X-Api-Key: # https://api/",
		"-H PRIVATE-TOKEN: hush-1 https://api/":                          "-H PRIVATE-TOKEN: # https://api/",
		"Cookie: a=hush; b=hush\nHTTP/1.1 403":                           "Cookie: #\nHTTP/1.1 403",
		"{'Authorization': b'Basic hush'}":                               "{'Authorization': b'#'}",
		"[('X-Auth-Token', 'hush'), ('Authorization', 'Basic hush')]":    "[('X-Auth-Token', '#'), ('Authorization', '#')]",
		"\"Authorization\": [\n  \"Basic hush\"\n]":                      "\"Authorization\": [\n  \"#\"\n]",
		"+ auth=Bearer hush":                                             "+ auth=#",
		"Bearer hush is refused":                                         "Bearer # is refused",
		"+ printf Authorization: Bearer %s\\n hush\n+ curl -H @-":        "+ printf Authorization: #\n+ curl -H @-",
		"+ printf 'Authorization: Bearer %s' hush\ncurl: (22) error 401": "+ printf 'Authorization: #\ncurl: (22) error 401",
	})
}

func TestAssignments(t *testing.T) {
	wantRedacted(t, map[string]string{
		"+ token=hush":                                                          "+ token=#",
		"+ export DO_TOKEN_LB1=hush":                                            "+ export DO_TOKEN_LB1=#",
		"+ PGPASSWORD='two words' psql":                                         "+ PGPASSWORD='#' psql",
		`+ pass='it'\''s' x`:                                                    "+ pass='#' x",
		"+ mysql '--password=two words' db":                                     "+ mysql '--password=#' db",
		"+ curl -d ip=1&api_key=hush https://api/":                              "+ curl -d ip=1&api_key=# https://api/",
		"failed (key=hush), exit 1":                                             "failed (key=#), exit 1",
		"+ SSHPASS=hush consumerKey=hush":                                       "+ SSHPASS=# consumerKey=#",
		`{"auth": "hushhush", "applicationKey": "hush"}`:                        `{"auth": "#", "applicationKey": "#"}`,
		"auth: monitor:hush":                                                    "auth: #",
		"+ TOKEN=id12:hush:v1\n+ test id12:hush:v1":                             "+ TOKEN=#\n+ test #",
		"+ PASSWORD='two hush words'\n+ test 'two hush words'":                  "+ PASSWORD='#'\n+ test '#'",
		"+ sh -c 'PGPASSWORD=4f9a07c1 psql database'\n+ test 4f9a07c1 database": "+ sh -c 'PGPASSWORD=#'\n+ test # database",
		"-H 'Authorization: Bearer 4f9a07c1' -u me:07c14f9a\n4f9a07c1 07c14f9a": "-H 'Authorization: #' -u #\n# #",
		"+ AUTH_USER=me:hush PASSWORD_SUPERUSER=hush":                           "+ AUTH_USER=# PASSWORD_SUPERUSER=#",
		"https://me:4f9a07c1@db/ 4f9a07c1":                                      "https#db/ #",
		"bad credentials password=hush":                                         "bad credentials password=#",
		`auth: "refused, with token=hush"`:                                      `auth: "refused, with token=#"`,
		"token=" + strings.Repeat("a.", maxJudged) + "b failed":                 "token=# failed",
		"password = hush":                                                       "password = #",
		"password: swordfish was refused":                                       "password: # was refused",
		"secret: hush":                                                          "secret: #",
		`{"access_token":"hu\"sh","expires":5}`:                                 `{"access_token":"#","expires":5}`,
		`body="{\"apiKey\":\"hush\"}"`:                                          `body="{\"apiKey\":\"#\"}"`,
		`password="never closed` + "\nnext":                                     `password="#` + "\nnext",
		"SECRET_KEY=/Ab3dEf/hush":                                               "SECRET_KEY=#",
		"\x1b[1mtoken\x1b[0m: \x1b[31mhush\x1b[0m":                              "\x1b[1mtoken\x1b[0m: \x1b[31m#",
		"A=1\x00TOKEN=hush\x00B=2":                                              "A=1\x00TOKEN=#\x00B=2",
		"invalid token 4f9a07c1, try again":                                     "invalid token #, try again",
		"machine api login me password hunter2hush":                             "machine api login me password #",
	})
}

func TestArguments(t *testing.T) {
	wantRedacted(t, map[string]string{
		"curl -u monitor:hush http://lb/":                                    "curl -u # http://lb/",
		"curl -fsSu monitor:hush http://lb/":                                 "curl -fsSu # http://lb/",
		"curl -umonitor:hush http://lb/":                                     "curl -u# http://lb/",
		"curl --user 'monitor:two words' http://lb/":                         "curl --user '#' http://lb/",
		"curl --proxy-user=monitor:hush http://lb/":                          "curl --proxy-user=# http://lb/",
		"-u monitor:hush":                                                    "-u #",
		"curl -u hush: http://lb/":                                           "curl -u # http://lb/",
		`["/usr/bin/curl" "-u" "monitor:hush" "-f"]`:                         `["/usr/bin/curl" "-u" "#" "-f"]`,
		"[/usr/bin/curl, -u, monitor:hush, -f]":                              "[/usr/bin/curl, -u, #, -f]",
		"doctl --access-token hush compute":                                  "doctl --access-token # compute",
		`["/bin/page" "--password" "hush" "now"]`:                            `["/bin/page" "--password" "#" "now"]`,
		"curl --oauth2-bearer hush http://lb/":                               "curl --oauth2-bearer # http://lb/",
		"mysqladmin -uroot -phush ping":                                      "mysqladmin -uroot -p# ping",
		"redis-cli -h db -a hush ping":                                       "redis-cli -h db -a # ping",
		"+ echo 'user = monitor:hush'":                                       "+ echo 'user = #'",
		"curl -b session=hush http://lb/":                                    "curl -b # http://lb/",
		"Setting --password (password) to hush":                              "Setting --password #) to #",
		"sshpass -p hush ssh lb2":                                            "sshpass -p # ssh lb2",
		"https://me:hush@api/v2 failed":                                      "https#api/v2 failed",
		"postgres://me:hu/sh@db/app failed":                                  "postgres#db/app failed",
		"-----BEGIN EC PRIVATE KEY-----\nhush\n-----END EC PRIVATE KEY-----": "-----BEGIN EC PRIVATE KEY-----#-----END EC PRIVATE KEY-----",
	})
}

func TestForms(t *testing.T) {
	wantRedacted(t, map[string]string{
		"found dop_v1_" + strings.Repeat("0f", 32) + " here":   "found # here",
		"found " + strings.Repeat("a+/", 14) + "b= here":       "found # here",
		"found slack+https://chat.example.com/hooks/hush here": "found # here",
		"POST https://hooks.slack.com/services/T0/B0/hush 404": "POST https://# 404",
		"GET http://lb/health?k=hush&x=1: status 503":          "GET http://lb/health?#: status 503",
		"> GET /health?hush HTTP/1.1":                          "> GET /health?# HTTP/1.1",
		"+ curl 'lb:80?k=hush' -f":                             "+ curl 'lb:80?#' -f",
	})
}

func TestALabelledSecretIsRemovedEverywhere(t *testing.T) {
	got := Texts("the API does not know 4f9a07c1", "+ token=4f9a07c1\n+ [ -n 4f9a07c1 ]")
	want := []string{"the API does not know " + Placeholder, "+ token=" + Placeholder + "\n+ [ -n " + Placeholder + " ]"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestExplanationsStay(t *testing.T) {
	for _, text := range []string{
		"",
		"curl: (22) The requested URL returned error: 401",
		"cat: /etc/buoy/do-token: Permission denied",
		"cat: do-token: No such file or directory",
		"token_file: /etc/buoy/do-token",
		"token_file: do-token",
		"token_file=do-token",
		"--token-file do-token",
		"+ TOKEN=/etc/buoy/do-token",
		"claim: 3: DO_TOKEN: parameter not set",
		"claim: line 3: DB_PASSWORD: unbound variable",
		"invalid token: expired",
		"cannot get token: dial tcp 10.0.0.1:443: connection refused",
		"token: 401 Unauthorized",
		"the token is wrong, and the password too",
		`FATAL: password authentication failed for user "app"`,
		"Permission denied (publickey,password).",
		"Password:\nsudo: a terminal is required",
		"unknown key: weight",
		"PASS: 3 servers",
		"authorization: denied",
		`WWW-Authenticate: Bearer realm="api"`,
		"+ TOKEN= curl http://lb/",
		"+ date -u +%H:%M:%S",
		"+ sudo -u haproxy test -r /etc/haproxy/haproxy.cfg",
		"+ curl --url http://lb:80/users/@me",
		"+ ssh --key /root/.ssh/id_ed25519 lb2",
		"get_token.sh:12: exit status 1",
		"is /etc/buoy mounted? If not, mount it",
		"+ AUTH_HOST=auth.example.com TOKEN_URL=https://auth.example.com/",
		"+ check_http -u http://127.0.0.1:8080/health",
		"+ nc -zu 127.0.0.1:53",
		"cannot read token: EOF",
		"cannot load credentials: NoCredentialProviders: no valid providers",
		"check_auth: CRITICAL - 3 servers down",
		"Access denied (using password: YES)",
		"+ curl -H 'Authorization: Bearer ' https://api/",
		`{"auth":"DOWN","db":"UP"}`,
		"auth: 10.0.0.5:8080 connection refused",
		"PASS: 10.0.0.11 port 80",
		"+ check -u localhost:8080 --no-password postgres -b dc=example,dc=com --token-env=HCLOUD_TOKEN",
		"größer als 5 %",
	} {
		if got := Text(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"DO_TOKEN": "first value", "my_secret": "second/value", "APIKEY": "third-value", "PGPASSWORD": "/Fourth/value",
		"SHORT_TOKEN": "7 bytes", "KEY": "/etc/buoy/key.pem", "TOKEN_FILE": "secrets/do", "REGION": "frankfurt",
	} {
		t.Setenv(name, value)
	}
	wantRedacted(t, map[string]string{
		"first value, second%2Fvalue, xthird-value, /Fourth/value": "#, #, x#, #",
		"7 bytes, /etc/buoy/key.pem, secrets/do, frankfurt":        "7 bytes, /etc/buoy/key.pem, secrets/do, frankfurt",
	})
}

func TestRemember(t *testing.T) {
	Remember("", "remembered", "remembered too", "first line\nsecond line\n", "pin1")
	RememberLikely("services", "api", "4f9a-path")
	RememberLabelled(`["/bin/check" "--password" "argument"]`)
	wantRedacted(t, map[string]string{
		"a remembered too, unremembered": "a #, un#",
		"only the second line":           "only the #",
		"pin1, but not pin12":            "#, but not pin12",
		"+ P=argument":                   "+ P=#",
		"api/services/4f9a-path":         "api/services/#",
	})
}

func TestRenewedSecretsAreForgotten(t *testing.T) {
	RememberUntil(time.Now().Add(-time.Hour), "former-role")
	RememberUntil(time.Now().Add(time.Hour), "present-role")
	wantRedacted(t, map[string]string{"former-role present-role": "former-role #"})
}

func TestWithoutQueries(t *testing.T) {
	for text, want := range map[string]string{
		"GET http://lb/health?k=hush&x=1: status 503, wanted: 200":  "GET http://lb/health: status 503, wanted: 200",
		"GET http://lb:80?hush: no answer; GET https://[::1]/?k=h…": "GET http://lb:80: no answer; GET https://[::1]/",
		"curl http://lb/?" + Placeholder + " failed":                "curl http://lb/?" + Placeholder + " failed",
		"allowed: smtp://host/?from=ADDRESS":                        "allowed: smtp://host/?from=ADDRESS",
		"does this port expect TLS or HTTP/2? Check (/etc?)":        "does this port expect TLS or HTTP/2? Check (/etc?)",
	} {
		if got := WithoutQueries(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// FuzzText checks that no text around a known secret makes Text fail, or keep the secret.
func FuzzText(f *testing.F) {
	Remember("4f9a-fuzzed-07c1")
	for _, seed := range repeatedTexts {
		f.Add(seed, seed)
	}
	f.Fuzz(func(t *testing.T, before, after string) {
		if got := Text(before + "4f9a-fuzzed-07c1" + after); strings.Contains(got, "4f9a-fuzzed-07c1") {
			t.Errorf("got %q", got)
		}
	})
}

// repeatedTexts are the texts whose repetition is most work for one of the rules.
var repeatedTexts = []string{
	"+ curl -fsS -H Authorization: Bearer 4f9a07c1 https://api/v2\n", "a", "a ", "token=", "token=/a/", "token: a ", "'token=a ",
	"'token=a' ", "token: [ ", "Authorization: Bearer   ", "user=", "AUTH_USER=", `token="`, "Cookie: a; b=", "-u ", "-u'", "://", "://a:a/", "/", "/?", "mysql ", "-----BEGIN PRIVATE KEY-----",
}

// BenchmarkText shows that the speed does not fall with the size. 4 KiB is the most that buoy reads of a program's
// output.
func BenchmarkText(b *testing.B) {
	for _, part := range repeatedTexts {
		for _, size := range []int{4 << 10, 40 << 10, 400 << 10} {
			text := strings.Repeat(part, size/len(part))
			b.Run(fmt.Sprintf("%.12q/%dKiB", part, size>>10), func(b *testing.B) {
				b.SetBytes(int64(len(text)))
				for b.Loop() {
					Text(text)
				}
			})
		}
	}
}

func TestSprintfRedactsOnlyTheArguments(t *testing.T) {
	t.Setenv("SOME_SECRET", "everyone")
	for _, c := range []struct {
		format string
		args   []any
		want   string
	}{
		{"no authentication: everyone reads %s", []any{"it"}, "no authentication: everyone reads it"},
		{"%s: given twice", []any{"password"}, "password: given twice"},
		{"write smtp://host/?to=%s", []any{"ops"}, "write smtp://host/?to=ops"},
		{"%+d%% of %[3]q, %[2]v", []any{5, nil, []string{"a"}}, `+5% of ["a"], <nil>`},
		{"found %q here", []any{"everyone"}, `found "[redacted]" here`},
		{"found %q here", []any{[]string{"curl", "-u", "me:hush"}}, `found ["curl" "-u" "[redacted]"] here`},
		{"%s, and %s", []any{"token=4f9a07c1b2", "4f9a07c1b2"}, "token=[redacted], and [redacted]"},
		{"%s and %s", []any{"a\x00b", "c"}, "a\x00b and c"},
	} {
		if got := Sprintf(c.format, c.args...); got != c.want {
			t.Errorf("%q: got %q, want %q", c.format, got, c.want)
		}
	}
}
