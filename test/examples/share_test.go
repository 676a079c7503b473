package examples

import (
	"reflect"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// What a new machine gets from a member with one of these files means the same there.
func TestEveryConfigurationCanBeShared(t *testing.T) {
	for _, path := range configurations(t) {
		member := load(t, path)
		text, err := config.Compose(member.Share(member.Node.Role, true).Text, config.MachineSettings{Node: member.Node})
		if err != nil {
			t.Fatalf("%s: %v\n%s", path, err, text)
		}
		got, err := config.Parse(path, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Warnings) != len(member.Warnings) {
			t.Errorf("%s: %v", path, got.Warnings)
		}
		got.Warnings, got.Source, got.Priority = member.Warnings, member.Source, member.Priority
		got.Peers, got.BootstrapExpect = member.Peers, member.BootstrapExpect // A new machine joins with its code.
		if command := member.Provider.Command; command != nil {
			command.Instance = member.Node.ID // The instance names one machine, so a new machine gets the default.
		}
		if !reflect.DeepEqual(got, member) {
			t.Errorf("%s: got %+v\nfrom\n%s", path, got, text)
		}
		if text, err = config.Compose(member.Share(config.RoleWitness, true).Text, config.MachineSettings{Node: config.Node{Listen: member.Node.Listen, Role: config.RoleWitness}}); err != nil {
			t.Errorf("%s, for a witness: %v\n%s", path, err, text)
		}
	}
}
