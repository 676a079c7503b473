package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/buoy-lb/buoy/cmd/buoy/setup"
)

// Package setup tests that each field of its Options takes effect or gets a notice. So a new flag needs such a field.
func TestEachFlagOfSetupIsAnOption(t *testing.T) {
	testedSeparately := []string{"bridge", "config", "socket"}
	cmd, _, err := newRootCommand().Find([]string{"setup"})
	if err != nil {
		t.Fatal(err)
	}
	check := func(f *pflag.Flag) {
		name := strings.ReplaceAll(f.Name, "-", "")
		_, isOption := reflect.TypeFor[setup.Options]().FieldByNameFunc(func(field string) bool {
			return strings.EqualFold(field, name) || strings.EqualFold(field, name+"s")
		})
		if !isOption && !slices.Contains(testedSeparately, f.Name) {
			t.Errorf("--%s has no field in setup.Options, so nothing tests that it is not ignored", f.Name)
		}
	}
	cmd.LocalFlags().VisitAll(check)
	cmd.InheritedFlags().VisitAll(check)
}
