package output

import (
	"strings"
	"testing"
)

func TestFindingStaysInItsColumn(t *testing.T) {
	const label, advice = "remedy                  ", "Start lb1.\nOnly if the rest of the cluster is gone for good, not just isolated, recover it here:\n"
	const wrapped = `remedy                  Start lb1.
                        Only if the rest of the cluster is gone for good, not
                        just isolated, recover it here:
`
	const long = "  sudo systemctl stop buoy\n  sudo -u buoy /usr/local/bin/buoy --config /srv/buoy/buoy.yaml recover"
	for commands, want := range map[string]string{
		"  sudo systemctl stop buoy\n  sudo -u buoy buoy recover": `                          sudo systemctl stop buoy
                          sudo -u buoy buoy recover`,
		long: long,
	} {
		var out strings.Builder
		palette{width: 80}.printColumn(&out, label, advice+commands)
		if out.String() != wrapped+want+"\n" {
			t.Errorf("got\n%swant\n%s", &out, wrapped+want)
		}
	}
}
