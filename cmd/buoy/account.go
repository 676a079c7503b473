package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/cmd/buoy/probe"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// tokenVariables are the environment variables that may hold the token, in order of preference. No flag takes the token,
// because every user can read the arguments of a process.
var tokenVariables = []string{"DIGITALOCEAN_ACCESS_TOKEN", "DIGITALOCEAN_TOKEN", "DO_TOKEN"}

// apiURLVariable is the environment variable that overrides the API's URL. DigitalOcean's own tools use the same
// variable.
const apiURLVariable = "DIGITALOCEAN_API_URL"

// tokenHelp is the paragraph of the help texts that says where the token comes from.
const tokenHelp = `The API token is looked up in this order: apiToken in the file given with --token-config; the variables
DIGITALOCEAN_ACCESS_TOKEN, DIGITALOCEAN_TOKEN and DO_TOKEN; apiToken in ` + config.DigitalOceanTokenPath + `;
the token_file in this node's buoy.yaml, which needs root. DIGITALOCEAN_API_URL overrides the API's URL.`

// account finds the credentials of an operator's DigitalOcean account, for `buoy assign` and `buoy probe`.
type account struct {
	*globals
	tokenConfig string // --token-config
}

func (a *account) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.tokenConfig, "token-config", "", "read the API token, apiToken, from this YAML `file`")
}

// findCredentials returns the API token, and the API's URL or "" for the default URL. Each error is a *usageError, a
// *config.Error or a *textfile.Error.
func (a *account) findCredentials(cmd *cobra.Command) (token, apiURL string, err error) {
	apiURL = os.Getenv(apiURLVariable)
	if a.tokenConfig != "" {
		reportOtherToken(cmd, "--token-config")
		token, err = readToken(cmd.ErrOrStderr(), a.tokenConfig)
		return token, apiURL, err
	}
	for _, name := range tokenVariables {
		token := strings.TrimSpace(os.Getenv(name))
		if token == "" {
			continue
		}
		if err := textfile.CheckToken(token); err != nil {
			return "", "", &usageError{cmd.CommandPath(), fmt.Errorf("%s %w", name, err)}
		}
		reportOtherToken(cmd, name)
		return token, apiURL, nil
	}
	token, err = readToken(cmd.ErrOrStderr(), config.DigitalOceanTokenPath)
	if errors.Is(err, fs.ErrNotExist) {
		return a.loadNodeCredentials(cmd, apiURL)
	}
	reportOtherToken(cmd, config.DigitalOceanTokenPath)
	return token, apiURL, err
}

// reportOtherToken says that the token and the API's URL in the file of --config are not used, because source comes first.
func reportOtherToken(cmd *cobra.Command, source string) {
	printNotApplied(cmd, "config", "the API token comes from "+source+"; remove that to use the token and api_url of this node")
}

// loadNodeCredentials returns the token that this node's daemon uses, and the URL of the API. If apiURL is "", the URL is
// taken from the node's configuration, because the token belongs to that API.
func (a *account) loadNodeCredentials(cmd *cobra.Command, apiURL string) (string, string, error) {
	c, err := config.Load(a.config)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "", "", &usageError{cmd.CommandPath(), fmt.Errorf("no API token, because you may not read %s: "+
			"use sudo, or set %s", a.config, strings.Join(tokenVariables, " or "))}
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", "", err
	case err != nil || c.Provider.Kind != probe.DigitalOcean:
		return "", "", &usageError{cmd.CommandPath(), fmt.Errorf("no API token: set %s, or write \"apiToken: TOKEN\" into %s",
			strings.Join(tokenVariables, " or "), config.DigitalOceanTokenPath)}
	}
	token, err := cloudhttp.LoadToken(c.Provider.Cloud.TokenFile)
	return token, cmp.Or(apiURL, c.Provider.Cloud.APIURL), err
}

// readToken reads the token from the configuration of an old assign-ip program. If other users can read the file,
// readToken only prints a warning, because the operator may need to move the address urgently.
func readToken(warnings io.Writer, path string) (string, error) {
	token, err := config.LoadDigitalOceanToken(path)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
		output.Progress(warnings, "warning: %s has mode %04o: others can read the token in it; chmod 600 %[1]s", path, info.Mode().Perm())
	}
	return token, nil
}

// parseReservedIP parses an address from the command line.
func parseReservedIP(text string) (netip.Addr, error) {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast() {
		return netip.Addr{}, fmt.Errorf("%q is not an address: want a reserved IP such as 203.0.113.10", text)
	}
	return ip.Unmap(), nil
}

// parseDroplet parses a droplet ID from the command line.
func parseDroplet(text string) (int, error) {
	id, err := strconv.Atoi(text)
	if err != nil || id < 1 {
		return 0, fmt.Errorf("%q is not a droplet ID: want a number, as http://169.254.169.254/metadata/v1/id shows it on the droplet", text)
	}
	return id, nil
}
