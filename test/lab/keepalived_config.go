package lab

import (
	"net/netip"
	"strings"
	"text/template"
)

// KeepalivedNode is a set-up of keepalived on one machine.
type KeepalivedNode struct {
	Keepalived
	Name, Interface string
	// Namespace is the network namespace that keepalived enters by itself. With `ip netns exec`, track_process would not work,
	// because the kernel reports the end of processes only in the first namespace.
	Namespace string
	Dir       string // where the scripts assign and chk_monitor are
	Priority  int
	Private   netip.Addr
	Peers     []netip.Addr
	Address   string   // the virtual address
	Excluded  []string // further virtual addresses, which the adverts do not name
	NoCloud   bool     // leaves out the script assign
	// Script checks HAProxy every Interval seconds. Without a Script, keepalived tracks Process, if that is set.
	Script, Process string
	Interval        int
}

// FormatConfig returns the node's keepalived.conf.
func (n KeepalivedNode) FormatConfig() (string, error) {
	var text strings.Builder
	err := keepalivedConfig.Execute(&text, n)
	return text.String(), err
}

// MonitorCommand returns the command of the script chk_monitor, which requests url. keepalived 2.2 runs a script at most once a
// second, so each run sends five requests.
func MonitorCommand(url string) string {
	const timeout = "0.52" // two timeouts of buoy's check, and the time between them
	return "exec curl --silent --fail --fail-early --noproxy '*' --rate 5/s --max-time " + timeout + strings.Repeat(" "+url, 5)
}

var keepalivedConfig = template.Must(template.New("keepalived.conf").Parse(`{{with .Namespace}}net_namespace {{.}}
{{end -}}
global_defs {
  router_id {{.Name}}
  vrrp_version {{.Version}}
  script_user root
  enable_script_security
}
{{if .Script -}}
vrrp_script chk_haproxy {
  script "{{.Script}}"
  interval {{.Interval}}
}
{{else if .Process -}}
vrrp_track_process chk_haproxy {
  process {{.Process}}
}
{{end -}}
{{if .Monitor -}}
vrrp_script monitor {
  script "{{.Dir}}/chk_monitor"
  interval 1
  timeout 2
  fall 1
}
{{end -}}
vrrp_instance VI_1 {
  interface {{.Interface}}
  state BACKUP
  virtual_router_id 33
  priority {{.Priority}}
  advert_int {{.Advert}}
{{- if not .Multicast}}
  unicast_src_ip {{.Private}}
  unicast_peer {
{{range .Peers}}    {{.}}
{{end}}  }
{{- end}}
{{- if .Authenticated}}
  authentication {
    auth_type AH
    auth_pass lab
  }
{{- end}}
  virtual_ipaddress {
    {{.Address}}
  }
{{- with .Excluded}}
  virtual_ipaddress_excluded {
{{range .}}    {{.}}
{{end}}  }
{{- end}}
{{- if .TracksPublicLink}}
  track_interface {
    pub
  }
{{- end}}
{{- if or .Script .Process}}
  {{if .Script}}track_script{{else}}track_process{{end}} {
    chk_haproxy
  }
{{- end}}
{{- if .Monitor}}
  track_script {
    monitor
  }
{{- end}}
{{- if not .NoCloud}}
  notify_master "{{.Dir}}/assign"
{{- end}}
}
`))
