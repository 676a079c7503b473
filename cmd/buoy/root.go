package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// globals are the flags of all commands.
type globals struct {
	config string // the value of --config, or else of BUOY_CONFIG, or else the default path
	socket string // the value of --socket; "" if the flag is not given
}

// newRootCommand returns `buoy` with all its commands.
func newRootCommand() *cobra.Command {
	g := &globals{config: cmp.Or(os.Getenv("BUOY_CONFIG"), config.DefaultPath)}
	root := &cobra.Command{
		Use:   "buoy",
		Short: "Keep a floating IP on a healthy load balancer",
		Long: `buoy keeps a floating IP on a healthy load balancer. Every balancer runs one daemon. The daemons
elect a leader, which moves the address to a healthy balancer: through the cloud's API, or by ARP
on your own network.`,
		Example: `  sudo buoy setup        # on each machine
  buoy status --watch`,
		Version:       version,
		Args:          withUsageError(unknownCommand),
		RunE:          func(*cobra.Command, []string) error { return nil }, // not reached: unknownCommand always fails
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := g.checkConfigExists(); err != nil && cmd.Flags().Changed("config") {
				return err
			}
			g.reportUnusedGlobals(cmd)
			reportLostValues(cmd, os.Args[1:])
			return nil
		},

		SuggestionsMinimumDistance: 2,
		CompletionOptions:          cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetHelpFunc(printHelp)
	root.SetUsageTemplate(usageTemplate)
	root.SetVersionTemplate("buoy {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return &usageError{cmd.CommandPath(), err} })
	root.PersistentFlags().StringVar(&g.config, "config", g.config, "configuration `file` (env BUOY_CONFIG)")
	root.PersistentFlags().StringVar(&g.socket, "socket", "", "`path` of the daemon's socket (env BUOY_SOCKET; default: from the configuration)")
	cobra.EnableCommandSorting = false
	for _, group := range newHelpSections(g) {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range group.commands {
			cmd.Args = withUsageError(cmd.Args)
			cmd.GroupID = group.title
			root.AddCommand(cmd)
		}
	}
	root.SetHelpCommand(newHelpCommand())
	return root
}

// helpSection is a group of commands under one title in the help text.
type helpSection struct {
	title    string
	commands []*cobra.Command
}

// newHelpSections returns all commands, grouped and ordered as in the help text.
func newHelpSections(g *globals) []helpSection {
	return []helpSection{
		{"Set up", []*cobra.Command{
			newSetupCommand(g),
			newInitCommand(g),
			newInviteCommand(g),
			newJoinCommand(g),
			newKeygenCommand(),
			newConvertCommand(),
			newCheckCommand(g),
		}},
		{"Inspect", []*cobra.Command{
			newStatusCommand(g),
			newHistoryCommand(g),
			newLeaderCommand(g),
			newDoctorCommand(g),
		}},
		{"Operate", []*cobra.Command{
			newTransferCommand(g),
			newDrainCommand(g),
			newUndrainCommand(g),
			newPauseCommand(g),
			newResumeCommand(g),
			newReloadCommand(g),
			newAlertCommand(g),
			newHookCommand(g),
		}},
		{"Remove members", []*cobra.Command{
			newLeaveCommand(g),
			newRemoveCommand(g),
			newRecoverCommand(g),
		}},
		{"Run by systemd", []*cobra.Command{
			newRunCommand(g),
			newBridgeCommand(g),
		}},
		{"Others", []*cobra.Command{
			newDemoCommand(),
			newProbeCommand(g),
			newAssignCommand(g),
			newVersionCommand(),
			newCompletionCommand(),
		}},
	}
}

// printHelp prints what a command does, and then its usage.
func printHelp(cmd *cobra.Command, _ []string) {
	output.Help(cmd.OutOrStdout(), cmp.Or(cmd.Long, cmd.Short)+"\n\n"+cmd.UsageString())
}

// newHelpCommand makes `buoy help status` mean `buoy status --help`.
func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Hidden:  true,
		Example: "  buoy help status",
		RunE: func(cmd *cobra.Command, args []string) error {
			topic, rest, err := cmd.Root().Find(args)
			if err == nil && len(rest) > 0 {
				err = unknownCommand(topic, rest)
			}
			if err != nil {
				return &usageError{cmd.Root().CommandPath(), err}
			}
			return topic.Help()
		},
	}
}

// unknownCommand returns the error for a missing or unknown subcommand. If possible, the error suggests a command.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("which command? %s", formatCommandNames(cmd))
	}
	if instead := suggestCommand(args[0]); instead != "" && !cmd.HasParent() {
		return fmt.Errorf("unknown command %q; use %s", args[0], instead)
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return fmt.Errorf("unknown command %q; did you mean %q?", args[0], near[0])
	}
	return fmt.Errorf("unknown command %q; there are %s", args[0], formatCommandNames(cmd))
}

func formatCommandNames(cmd *cobra.Command) string {
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	return strings.Join(names, ", ")
}

// explicitSocket returns the socket that the command line or the environment names, or "" if neither does.
func (g *globals) explicitSocket() string { return cmp.Or(g.socket, os.Getenv("BUOY_SOCKET")) }

// newClient returns a client of the local daemon.
func (g *globals) newClient() *api.Local {
	if given := g.explicitSocket(); given != "" {
		return api.NewLocal(given)
	}
	l := api.NewLocal(g.configuredSocket())
	if g.needsSetup() {
		l.Absent = errNotSetUp
	} else if _, err := textfile.Read(g.config, textfile.MaxConfig); errors.Is(err, fs.ErrPermission) {
		l.Absent = fmt.Errorf("no buoy daemon answers at %s: is it set up and running? (sudo buoy status); "+
			"this is the default socket, because you may not read %s", config.DefaultSocket, g.config)
	}
	return l
}

var (
	errNotSetUp = errors.New("this machine is not set up yet: sudo buoy setup")
	emptyListen = regexp.MustCompile(`(?m)^ +listen: *(#.*)?$`)
)

// needsSetup reports whether this machine has no configuration yet, or only the package's template, in which node.listen
// is empty.
func (g *globals) needsSetup() bool {
	text, err := textfile.Read(g.config, textfile.MaxConfig)
	return (errors.Is(err, fs.ErrNotExist) && g.config == config.DefaultPath) || emptyListen.Match(text)
}

// configuredSocket returns the path of the daemon's socket according to the configuration. It ignores errors, because the
// operator may not be allowed to read the file.
func (g *globals) configuredSocket() string {
	if cfg, err := config.Load(g.config); err == nil {
		return cfg.Socket
	}
	// Search the text for the key, so that a mistake elsewhere in the file does not send the command to another daemon.
	text, _ := textfile.Read(g.config, textfile.MaxConfig)
	if m := socketLine.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return config.DefaultSocket
}

// checkSocket returns an error if the socket that the command line or the environment names is clearly wrong: the file is
// no socket, or it is missing while the configured socket exists.
func (g *globals) checkSocket() error {
	given, configured := g.explicitSocket(), g.configuredSocket()
	if given == "" {
		return nil
	}
	info, err := os.Stat(given)
	if err == nil && info.Mode()&fs.ModeSocket == 0 {
		return fmt.Errorf("%s is not a socket", given)
	}
	if _, configuredErr := os.Stat(configured); errors.Is(err, fs.ErrNotExist) && configuredErr == nil {
		return fmt.Errorf("%s does not exist; by %s, the daemon's socket is %s", given, g.config, configured)
	}
	return nil
}

var socketLine = regexp.MustCompile(`(?m)^socket:\s*["']?(/[^\s"'#]+)`)

// checkConfigExists returns an error if the file that --config names does not exist. Without this check, a mistyped path
// would send the command to the daemon at the default socket.
func (g *globals) checkConfigExists() error {
	if _, err := os.Stat(g.config); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	_, err := config.Load(g.config)
	return err
}

func init() { cobra.AddTemplateFunc("formatFlags", output.FormatFlags) }

// usageTemplate is cobra's default template, with the example moved to the end.
const usageTemplate = `Usage:{{if .Runnable}}{{if not .HasAvailableSubCommands}}
  {{.UseLine}}{{end}}{{end}}{{if .HasAvailableSubCommands}}
  {{.CommandPath}} [command]{{$all := .Commands}}{{range $group := .Groups}}

{{.Title}}:{{range $all}}{{if eq .GroupID $group.ID}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{else}}

Commands:{{range $all}}{{if .IsAvailableCommand}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{end}}{{end}}{{if .HasAvailableLocalFlags}}

Flags:
{{.LocalFlags | formatFlags | trimTrailingWhitespaces}}{{end}}{{if .HasAvailableInheritedFlags}}

Global flags:
{{.InheritedFlags | formatFlags | trimTrailingWhitespaces}}{{end}}

Example:
{{.Example}}
`
