package output

import "github.com/spf13/pflag"

// FormatFlags returns the list of flags for a help text. It shows a switch as "--yes", where pflag would show
// "--yes[=true|false]".
func FormatFlags(flags *pflag.FlagSet) string {
	var shown pflag.FlagSet
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(original *pflag.Flag) {
		flag := *original
		if flag.Value.Type() == "bool" {
			flag.Value = plainSwitch{flag.Value}
		}
		shown.AddFlag(&flag)
	})
	return shown.FlagUsages()
}

// plainSwitch is a boolean value of the kind for which pflag shows no argument.
type plainSwitch struct{ pflag.Value }

func (plainSwitch) Type() string { return "boolfunc" }
