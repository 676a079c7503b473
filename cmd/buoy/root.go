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
	config string // --config, else BUOY_CONFIG, else the default path
	socket string // --socket, "" if not given
}

// newRootCommand returns `buoy` with all its commands.
func newRootCommand() *cobra.Command {
	g := &globals{config: cmp.Or(os.Getenv("BUOY_CONFIG"), config.DefaultPath)}
	root := &cobra.Command{
		Use:   "buoy",
		Short: "Keep a floating IP on a healthy load balancer",
		Long: `buoy keeps a floating IP on a healthy load balancer.

Every load balancer runs one daemon. The daemons elect a leader. It points the address at
a healthy balancer through the cloud's API, and keeps checking.`,
		Example: `  sudo buoy setup                                  # on each machine
  buoy status --watch`,
		Version:       version,
		Args:          usage(unknownCommand),
		RunE:          func(*cobra.Command, []string) error { return nil }, // not reached: unknownCommand always fails
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("config") {
				return g.checkExists()
			}
			return nil
		},

		SuggestionsMinimumDistance: 2,
		CompletionOptions:          cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetHelpFunc(showHelp)
	root.SetUsageTemplate(usageTemplate)
	root.SetVersionTemplate("buoy {{.Version}}\n")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return &usageError{cmd.CommandPath(), err} })
	root.PersistentFlags().StringVar(&g.config, "config", g.config, "configuration `file` (env BUOY_CONFIG)")
	root.PersistentFlags().StringVar(&g.socket, "socket", "", "unix `socket` of the daemon (env BUOY_SOCKET; default: the one in the configuration)")
	cobra.EnableCommandSorting = false
	for _, group := range commands(g) {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range group.commands {
			cmd.Args, cmd.GroupID = usage(cmd.Args), group.title
			root.AddCommand(cmd)
		}
	}
	root.SetHelpCommand(newHelpCommand())
	return root
}

// section is a part of the list of commands.
type section struct {
	title    string
	commands []*cobra.Command
}

// commands returns all commands, in the order of the help text.
func commands(g *globals) []section {
	return []section{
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

// showHelp prints what a command does, and then its usage.
func showHelp(cmd *cobra.Command, _ []string) {
	output.Help(cmd.OutOrStdout(), cmp.Or(cmd.Long, cmd.Short)+"\n\n"+cmd.UsageString())
}

// newHelpCommand makes `buoy help status` mean `buoy status --help`.
func newHelpCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Hidden:  true,
		Example: "  buoy help status",
		RunE: func(cmd *cobra.Command, args []string) error {
			of, rest, err := cmd.Root().Find(args)
			if err == nil && len(rest) > 0 {
				err = unknownCommand(of, rest)
			}
			if err != nil {
				return &usageError{cmd.Root().CommandPath(), err}
			}
			return of.Help()
		},
	}
}

// unknownCommand returns an error for an argument that is not a command, with the most similar command.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("which command? %s", commandNames(cmd))
	}
	if instead := insteadOf(args[0]); instead != "" && !cmd.HasParent() {
		return fmt.Errorf("unknown command %q; use %s", args[0], instead)
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return fmt.Errorf("unknown command %q; did you mean %q?", args[0], near[0])
	}
	return fmt.Errorf("unknown command %q; there are %s", args[0], commandNames(cmd))
}

func commandNames(cmd *cobra.Command) string {
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	return strings.Join(names, ", ")
}

// socketGiven returns the socket from the command line or the environment; "" if neither has one.
func (g *globals) socketGiven() string { return cmp.Or(g.socket, os.Getenv("BUOY_SOCKET")) }

// client returns a client of the local daemon.
func (g *globals) client() *api.Local {
	if given := g.socketGiven(); given != "" {
		return api.NewLocal(given)
	}
	l := api.NewLocal(g.configuredSocket())
	if g.notSetUp() {
		l.Absent = errNotSetUp
	}
	return l
}

var (
	errNotSetUp = errors.New("this machine is not set up yet: sudo buoy setup")
	emptyListen = regexp.MustCompile(`(?m)^ +listen: *(#.*)?$`)
)

// notSetUp reports whether there is no configuration yet, or only that of the package, which lacks this machine's address.
func (g *globals) notSetUp() bool {
	text, err := textfile.Read(g.config, textfile.MaxConfig)
	return errors.Is(err, fs.ErrNotExist) && g.config == config.DefaultPath || emptyListen.Match(text)
}

// configuredSocket ignores errors in the configuration, which the operator may not be allowed to read.
func (g *globals) configuredSocket() string {
	if cfg, err := config.Load(g.config); err == nil {
		return cfg.Socket
	}
	// A mistake elsewhere in the file must not lead to another daemon.
	text, _ := textfile.Read(g.config, textfile.MaxConfig)
	if m := socketLine.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return config.DefaultSocket
}

// checkSocket returns an error if the socket from the command line or the environment is not that of a daemon: it is
// another file, or it is missing while the configured one exists.
func (g *globals) checkSocket() error {
	given, configured := g.socketGiven(), g.configuredSocket()
	if given == "" {
		return nil
	}
	info, err := os.Stat(given)
	if err == nil && info.Mode()&fs.ModeSocket == 0 {
		return fmt.Errorf("%s is not a socket", given)
	}
	if _, other := os.Stat(configured); errors.Is(err, fs.ErrNotExist) && other == nil {
		return fmt.Errorf("%s does not exist; by %s, the daemon's socket is %s", given, g.config, configured)
	}
	return nil
}

var socketLine = regexp.MustCompile(`(?m)^socket:\s*["']?(/[^\s"'#]+)`)

// checkExists returns an error if the configuration from the command line does not exist. Without this check, the
// daemon at the default socket would answer.
func (g *globals) checkExists() error {
	if _, err := os.Stat(g.config); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	_, err := config.Load(g.config)
	return err
}

// usageTemplate is cobra's, but with the example at the end.
const usageTemplate = `Usage:{{if .Runnable}}{{if not .HasAvailableSubCommands}}
  {{.UseLine}}{{end}}{{end}}{{if .HasAvailableSubCommands}}
  {{.CommandPath}} [command]{{$all := .Commands}}{{range $group := .Groups}}

{{.Title}}:{{range $all}}{{if eq .GroupID $group.ID}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{else}}

Commands:{{range $all}}{{if .IsAvailableCommand}}
  {{rpad .Name .NamePadding}} {{.Short}}{{end}}{{end}}{{end}}{{end}}{{if .HasAvailableLocalFlags}}

Flags:
{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}{{end}}{{if .HasAvailableInheritedFlags}}

Global flags:
{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}{{end}}

Example:
{{.Example}}
`
