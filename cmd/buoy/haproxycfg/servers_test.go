package haproxycfg

import (
	"strings"
	"testing"
)

func TestUncheckedServers(t *testing.T) {
	const one = "server app/a has no `check`"
	for name, c := range map[string]struct{ config, want string }{
		"checked":              {"backend app\n server a :80 check", ""},
		"unchecked":            {"backend app\n option httpchk\n server a :80 check-ssl # check", one},
		"listen":               {"listen app\r\n server a :80\r\n server b :80 check\r\n", one},
		"template":             {"backend app\n server-template a 3 app.example:80", one},
		"named check":          {"backend app\n server check :80", "server app/check has"},
		"several":              {"backend app\n server a :80\nbackend api\n server b :80", "2 servers, such as app/a, have"},
		"tracked":              {"backend app\n server a :80 track api/a no-check", ""},
		"default above":        {"backend app\n default-server check\n server a :80", ""},
		"default below":        {"backend app\n server a :80\n default-server check", one},
		"default overridden":   {"defaults\n default-server check\nbackend app\n server a :80 no-check", one},
		"inherited twice":      {"defaults x\n default-server check\ndefaults y from x\nbackend app\n server a :80", ""},
		"inherited, undone":    {"defaults x\n default-server check\ndefaults from x\n default-server no-check\nbackend app\n server a :80", one},
		"earlier defaults":     {"defaults\n default-server check\ndefaults\nbackend app\n server a :80", one},
		"disabled backend":     {"backend app\n disabled\n server a :80", ""},
		"peers and log relays": {"peers all\n server a :1024\nring logs\n server b :514", ""},
		"incomplete line":      {"backend app\n server", ""},
	} {
		got := (&Running{content: c.config}).DescribeUncheckedServers()
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
