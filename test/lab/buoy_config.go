package lab

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"text/template"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/test/haproxyfile"
)

var buoyConfig = template.Must(template.New("buoy.yaml").Funcs(template.FuncMap{"join": strings.Join}).Parse(`cluster: lab
node:
  id: {{.B.Name}}
  listen: {{.B.Private}}
  data_dir: {{.B.Dir}}/disk/buoy
  role: {{if .B.Witness}}witness{{else}}balancer{{end}}
secret_file: {{.B.Dir}}/secret
socket: {{.Socket}}
http: 127.0.0.1:7401
timing: {{or .O.Timing "lan"}}
{{- if not .O.Light}}
log: {level: debug, format: json}
{{- end}}
{{- if not .B.Witness}}
priority: {{.B.Priority}}
preempt: {{not .O.NoPreempt}}
{{- if .O.Impatient}}
restart_grace: 0s
{{- end}}
{{- if .O.Pair}}
pair: true
{{- end}}
{{- if or .O.Bridge .O.Pair .O.Public}}
ports: [{{join .Ports ", "}}]
{{- end}}
floating_ips: [{{range $i, $ip := .FloatingIPs}}{{if $i}}, {{end}}"{{$ip}}"{{end}}]
{{- if .O.Spread}}
spread: true
{{- end}}
provider:
  {{.Provider}}
checks:
  - haproxy:
      socket: {{.HAProxy}}
      monitor: {{.Monitor}}
{{.O.BuoyConfig}}
{{- end}}
`))

// Prepare writes buoy.yaml and the secret, and gives the balancer's folders to the daemon's user.
func (Buoy) Prepare(_ context.Context, b *Balancer) (err error) {
	w := b.world
	if w.secret == "" {
		if w.secret, err = peernet.GenerateSecret(); err != nil {
			return err
		}
	}
	if w.opts.Command {
		if err := b.writeScript("assign", b.assignCommand("$1")+"\nsleep 1"); err != nil {
			return err
		}
	}
	monitorHost := "127.0.0.1"
	if w.opts.Container {
		monitorHost = containerIP
	}
	var text bytes.Buffer
	err = buoyConfig.Execute(&text, map[string]any{
		"B": b, "O": w.opts, "Socket": b.socket(), "Ports": w.opts.ports(), "FloatingIPs": w.opts.floatingIPs(), "Provider": b.provider(),
		"HAProxy": b.haproxySocket(), "Monitor": "http://" + monitorHost + ":80" + haproxyfile.MonitorPath,
	})
	return errors.Join(err,
		b.writeSecret("secret", w.secret),
		os.WriteFile(b.configFile(), text.Bytes(), 0o644),
		os.Chown(b.Dir, nobody, nobody),
		os.Chown(b.Path("disk"), nobody, nobody))
}

// provider returns the line of buoy.yaml that says how the address is moved.
func (b *Balancer) provider() string {
	o := b.world.opts
	switch {
	case o.Public == Layer2:
		return "layer2: {interface: pub}"
	case o.Command:
		return fmt.Sprintf(`command: {claim: [%s, "{instance}"], instance: "%d"}`, b.Path("assign"), b.Droplet)
	}
	name := strings.ToLower(string(cmp.Or(o.Public, DigitalOcean)))
	return fmt.Sprintf(`%s: {token_file: %s, api_url: "%s", verify_interval: %v}`, name, b.Path("token"), o.apiURL(), o.verify())
}

func (b *Balancer) configFile() string { return b.Path("daemon.conf") }
func (b *Balancer) socket() string     { return b.Path("buoy.sock") }
func (b *Balancer) clockFile() string  { return b.Path("clock") }

// writeSecret writes a file that only the daemon's user may read.
func (b *Balancer) writeSecret(name, text string) error {
	return errors.Join(os.WriteFile(b.Path(name), []byte(text), 0o600), os.Chown(b.Path(name), nobody, nobody))
}

// writeScript writes a script for the shell.
func (b *Balancer) writeScript(name, commands string) error {
	return os.WriteFile(b.Path(name), []byte("#!/bin/sh\n"+commands+"\n"), 0o755)
}
