package view

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has the advice to replace a member that does not answer. A removal cannot be undone, and serves no client,
// so that advice must be separable from the rest of a remedy.

// CommandInvite prints the code with which a new machine joins.
const CommandInvite remedy.Command = "sudo buoy invite"

// formatRemoveCommand returns the command that removes member from the cluster.
func formatRemoveCommand(member string) remedy.Command {
	return remedy.Commandf("sudo buoy remove %s", member)
}

// AdviseRemoval returns f, whose remedy must end with a command, with the advice to replace its Member.
func (f Finding) AdviseRemoval() Finding {
	const advice = ". If the machine is gone for good, remove it and invite a new one: %s, %s"
	return f.WithAdvice(f.Advice().Append(advice, formatRemoveCommand(f.Member), CommandInvite))
}

// AdvisesRemoval reports whether the remedy of f has the command that removes its Member.
func (f Finding) AdvisesRemoval() bool { return f.findRemoveCommand() >= 0 }

// findRemoveCommand returns the index of the removal in the Commands, or -1.
func (f Finding) findRemoveCommand() int {
	if len(f.Commands) == 0 {
		return -1
	}
	return slices.Index(f.Commands, string(formatRemoveCommand(f.Member)))
}

// WithoutRemoval returns f without the advice to replace its Member. The Commands delimit that advice: it begins after
// the command before the removal, and ends with the invitation. A leader of any release sends those.
func (f Finding) WithoutRemoval() Finding {
	first := f.findRemoveCommand()
	if first < 0 {
		return f
	}
	end := first + 1
	if end < len(f.Commands) && f.Commands[end] == string(CommandInvite) {
		end++
	}
	before := f.Remedy[:findEndOfCommands(f.Remedy, f.Commands[:first])]
	after := f.Remedy[findEndOfCommands(f.Remedy, f.Commands[:end]):]
	return f.WithAdvice(remedy.Advice{
		Text:     strings.TrimLeft(before+after, ". "),
		Commands: slices.Concat(f.Commands[:first], f.Commands[end:]),
	})
}

// findEndOfCommands returns the offset in text at which the last of the commands ends. They appear there in their
// order. If one is missing, the result is the end of text.
func findEndOfCommands(text string, commands []string) int {
	rest := text
	for _, command := range commands {
		_, rest, _ = strings.Cut(rest, remedy.Command(command).String())
	}
	return len(text) - len(rest)
}
