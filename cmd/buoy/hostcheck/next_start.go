package hostcheck

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

// Units finds the systemd units that run now, and that the next boot would not start.
type Units struct {
	Root string // the directory that contains /etc and /run; "" except in tests
	// Show returns what `systemctl show` prints. If it is nil, that program is run.
	Show func(ctx context.Context, unit string) (string, error)
}

// starterProperties are the properties of a unit that name the units which start it.
var starterProperties = []string{"WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy"}

// FindDisabled returns those units of the machine with the configuration c that are disabled. haproxy is the ID of HAProxy's process,
// or 0.
func (u Units) FindDisabled(ctx context.Context, c *config.Config, haproxy int) []string {
	units := []string{"buoy.service", "buoy-bridge.service"}
	if haproxy != 0 {
		units = append(units, proc.Of(haproxy).SeparateService())
	}
	for _, ip := range c.FloatingIPs {
		units = append(units, AddressUnit(ip))
	}
	return slices.DeleteFunc(units, func(unit string) bool { return unit == "" || !u.isDisabled(ctx, unit) })
}

// isDisabled reports whether the unit runs, and nothing would start it again. It asks systemd only if the usual link is missing.
func (u Units) isDisabled(ctx context.Context, unit string) bool {
	if _, err := os.Lstat(u.Root + "/run/systemd/units/invocation:" + unit); err != nil || IsUnitEnabled(u.Root, unit) {
		return false
	}
	show := u.Show
	if show == nil {
		show = showUnit
	}
	text, err := show(ctx, unit)
	properties := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		properties[name] = value
	}
	hasStarter := slices.ContainsFunc(starterProperties, func(name string) bool { return properties[name] != "" })
	// A supervisor such as Pacemaker marks the units that it starts with a drop-in below /run.
	hasSupervisor := strings.Contains(properties["DropInPaths"], "/run/systemd/system/"+unit+".d/")
	return err == nil && properties["UnitFileState"] == "disabled" && properties["ActiveState"] == "active" && !hasStarter && !hasSupervisor
}

func showUnit(ctx context.Context, unit string) (string, error) {
	names := "--property=UnitFileState,ActiveState,DropInPaths," + strings.Join(starterProperties, ",")
	out, err := program.Run(ctx, []string{"systemctl", "show", names, "--", unit}, nil)
	return out.Stdout, err
}

// DescribeDisabled returns the finding that these units of member are disabled, or nothing if there are none.
func DescribeDisabled(member string, units []string) []view.Finding {
	if len(units) == 0 {
		return nil
	}
	names := strings.Fields(view.AbbreviateCommand(strings.Join(units, " ")))
	const format = "the next boot of {subject} would not start %s"
	f := view.NewSharedFinding(view.UnitDisabled, member, format, strings.Join(names, " and ")).
		Advise("enable that there: %s", remedy.Commandf("sudo systemctl enable %s", strings.Join(units, " ")))
	return []view.Finding{f.WithRepair(view.RepairEnableUnits)}
}

// DescribeFailingStart returns the finding that the daemon of member would not start again, because of err.
func DescribeFailingStart(member string, err error) view.Finding {
	fact, advice := remedy.SplitAdvice(err)
	fact, _, _ = strings.Cut(fact, "\n") // The status has room for only one mistake.
	switch repair := FindFileRepair(err); {
	case repair != "":
		advice = adviceRunSetup
	case errors.Is(err, fs.ErrNotExist) && !isAboutPrivateFile(err): // The error about a secret says how to restore it.
		advice = remedy.Advise("restore it. Setup there says how: %s", remedy.Setup)
	case advice.Text == "":
		advice = remedy.Advise("correct that, and test it there: %s", remedy.Command("sudo buoy check"))
	}
	return view.NewSharedFinding(view.WouldNotStart, member, "buoy would not start again on {subject}").WithOutput(fact).
		WithAdvice(advice).WithRepair(FindFileRepair(err))
}

// FindFileRepair returns what `buoy setup` can do about a file that the daemon cannot use, or "".
func FindFileRepair(err error) view.Repair {
	if isAboutPrivateFile(err) && errors.Is(err, fs.ErrPermission) {
		return view.RepairFileOwners
	}
	return ""
}

func isAboutPrivateFile(err error) bool {
	_, isPrivate := errors.AsType[*textfile.Error](err)
	return isPrivate
}

// alertAdvice has commands that can be pasted, and pasted again with a corrected URL.
const alertAdvice = `A member without alerts can send none while it is cut off from the others. Run this on each member without alerts, with a URL as in /usr/share/doc/buoy/docs/alerts.md:

    url='smtp://USER:PASSWORD@HOST:2525/?from=buoy@DOMAIN&to=YOU@DOMAIN'
    sudo install -m 600 -o buoy /dev/null /etc/buoy/alerts
    echo "$url" | sudo tee /etc/buoy/alerts >/dev/null
    sudo sed -i -e '$a alerts: ["file:/etc/buoy/alerts"]' -e '/^alerts:/d' \
        /etc/buoy/buoy.yaml && sudo buoy reload && sudo buoy alert test`

// AdviseOnAlerts names the members in s that have no alerts, and says how to add them. It returns "" if there are none, or if no member
// has alerts and something reads the metrics instead.
func AdviseOnAlerts(s view.Status) string {
	var names []string
	for _, m := range s.Members {
		if m.LacksAlerts {
			names = append(names, m.ID)
		}
	}
	if len(names) == 0 || len(s.Members) == 1 || (s.IsScraped && len(names) == len(s.Members)) {
		return ""
	}
	return "No alert is configured on " + strings.Join(names, ", ") + ".\n" + alertAdvice
}
