package output

import (
	"fmt"
	"io"

	"github.com/buoy-lb/buoy/internal/api"
)

// Invitation prints what to type on a new machine. It also prints the invitation's code, unless the code is in codeFile.
func Invitation(w io.Writer, i api.Invitation, noToken bool, codeFile string) {
	const (
		instructions = "Install buoy on the new machine%s, and run there:\n\n    sudo buoy setup%s\n\n"
		validity     = "valid for one machine, until %s"
	)
	until := i.Until.Local().Format("15:04")
	if codeFile == "" {
		fmt.Fprintf(w, instructions+"It asks for this code, which is "+validity+":\n\n    %s\n", "", "", until, i.Code)
	} else {
		fmt.Fprintf(w, instructions+"The code in that file is "+validity+".\n", ", copy "+codeFile+" to it", " --code-file "+codeFile, until)
	}
	fmt.Fprintf(w, "\nWith the code, the machine gets %s.\n", describeContents(i, noToken))
}

// describeContents returns what the new machine gets with the code.
func describeContents(i api.Invitation, noToken bool) string {
	text := "the cluster's secret"
	if !i.Secret {
		text = "the shared configuration"
	}
	switch {
	case i.Token:
		text += " and the API token"
	case i.UsesRole:
		text += ",\nbut no secret of the cloud: a balancer needs the same role there as this one"
	case noToken:
		text += ", but no API token"
	}
	return text
}
