//go:build machines

package systemd

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestHistoryProgramFailsOnceForSecondAddress: the holder loses power, and the program of its successor fails once.
func TestHistoryProgramFailsOnceForSecondAddress(t *testing.T) {
	const first, second = "203.0.113.10", "203.0.113.11"
	s := onLayer2(t)
	api := &programAPI{holders: map[string]string{}}
	serve(t, router+":8090", api)
	s.installWithPrograms(first, second)
	lb1, lb2 := s.machines[0], s.machines[1]
	areBothAt := func(name string) func(view.Status) bool {
		return func(view.Status) bool { return api.findHolder(first) == name && api.findHolder(second) == name }
	}
	lb1.awaitStatus("lb1 has both addresses", areBothAt("lb1"))

	api.failOnceFor(second)
	began := time.Now()
	lb1.cutPower()
	lb2.awaitStatus("lb2 has both addresses", areBothAt("lb2"))
	t.Logf("both addresses have moved after %v", time.Since(began).Round(time.Millisecond))
	if api.isYetToFail() {
		t.Error("no claim has failed")
	}
}

// askProgramAPI is a script that sends its arguments, a method and a path, to the programAPI. The machines lack curl.
const askProgramAPI = `#!/bin/bash -e
exec 3<>/dev/tcp/` + router + `/8090
printf '%s %s HTTP/1.0\r\n\r\n' "$1" "$2" >&3
read -r _ status _ <&3
sed '1,/^\r$/d' <&3
[[ $status == 200 ]]
`

// installWithPrograms installs three balancers by hand, whose provider command asks the programAPI.
func (s *scene) installWithPrograms(first, second string) {
	s.t.Helper()
	const file = `cluster: web
node: {id: %s, listen: %s}
priority: %d
floating_ips: [%s, %s]
outside: false
provider:
  command:
    claim: [/usr/local/bin/ask, PUT, "/{ip}?to={instance}"]
    holder: [/usr/local/bin/ask, GET, "/{ip}"]
`
	secret := newSecret(s.t)
	runOnAll(s.machines, "apt install -y ./buoy_*.deb")
	for i, m := range s.machines {
		m.writeFile("/root/secret", secret)
		m.writeFile("/root/buoy.yaml", fmt.Sprintf(file, m.name, m.address, 110-5*i, first, second))
		m.writeFile("/root/ask", askProgramAPI)
		m.run("install ask /usr/local/bin")
		m.run("install -m 600 -o buoy secret /etc/buoy; install -m 644 buoy.yaml /etc/buoy")
		m.run("systemctl enable --now buoy")
	}
	s.machines[0].run("buoy init")
	for _, m := range s.machines[1:] {
		m.run("buoy join " + s.machines[0].address)
	}
	s.awaitGreen()
}

// programAPI is a cloud that buoy does not know. PUT /IP?to=NAME moves an address, and GET /IP names its holder.
type programAPI struct {
	mu      sync.Mutex
	holders map[string]string
	failing string // the next move of this address fails
}

func (a *programAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch ip := r.URL.Path[1:]; {
	case r.Method != http.MethodPut:
		fmt.Fprintln(w, a.holders[ip])
	case ip == a.failing:
		a.failing = ""
		w.WriteHeader(http.StatusInternalServerError)
	default:
		a.holders[ip] = r.FormValue("to")
	}
}

func (a *programAPI) findHolder(ip string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.holders[ip]
}

func (a *programAPI) failOnceFor(ip string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failing = ip
}

func (a *programAPI) isYetToFail() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.failing != ""
}
