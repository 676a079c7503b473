package doctor

import (
	"context"
	"os"
	"regexp"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/program"
)

var (
	// assignment matches a variable as systemctl prints it: quoted as in a shell if it has a space or a special character.
	assignment = regexp.MustCompile(`"(\\.|[^"\\])*"|\S+`)
	escaped    = regexp.MustCompile(`\\(.)`)
)

// UseDaemonProxy replaces the proxy variables of this process, which come from root's shell, with those of the daemon's
// service. It does nothing unless configPath is the service's configuration. Call it before the first request, because
// net/http reads the variables only once.
func UseDaemonProxy(ctx context.Context, configPath string) {
	if configPath != config.DefaultPath {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, examinationTimeout)
	defer cancel()
	out, err := program.Run(ctx, []string{"systemctl", "show", "--property=LoadState,Environment", "buoy"}, nil)
	if err != nil || !strings.Contains(out.Stdout, "LoadState=loaded") { // The service is not installed.
		return
	}
	_, environment, _ := strings.Cut("\n"+out.Stdout, "\nEnvironment=")
	environment, _, _ = strings.Cut(environment, "\n")
	variables := map[string]string{}
	for _, text := range assignment.FindAllString(environment, -1) {
		name, value, _ := strings.Cut(strings.Trim(text, `"`), "=")
		variables[name] = escaped.ReplaceAllString(value, "$1")
	}
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"} {
		_ = os.Setenv(name, variables[name]) // Setenv fails only for invalid names.
	}
}
