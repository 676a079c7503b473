package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// TestTakeProxy: root's shell does not have the proxy of the service's drop-in, and may have another one.
func TestTakeProxy(t *testing.T) {
	const drop = "Environment=BUOY_BOOT_ID=7 \"HTTPS_PROXY=http://me:pa\\$$@proxy.example.com:3128\" \"NO_PROXY=localhost, 10.0.0.0/8\""
	for name, test := range map[string]struct{ path, says, proxy, except string }{
		"a drop-in":             {config.DefaultPath, "LoadState=loaded\n" + drop, "http://me:pa$$@proxy.example.com:3128", "localhost, 10.0.0.0/8"},
		"no drop-in":            {config.DefaultPath, "LoadState=loaded\nEnvironment=", "", ""},
		"no service":            {config.DefaultPath, "LoadState=not-found\nEnvironment=", "http://shell:1", "shell"},
		"another configuration": {"/tmp/buoy.yaml", "LoadState=loaded\n" + drop, "http://shell:1", "shell"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\ncat <<'END'\n"+test.says+"\nEND\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"} {
				t.Setenv(name, "")
			}
			t.Setenv("HTTPS_PROXY", "http://shell:1")
			t.Setenv("no_proxy", "shell")
			UseDaemonProxy(t.Context(), test.path)
			if proxy, except := os.Getenv("HTTPS_PROXY"), os.Getenv("NO_PROXY")+os.Getenv("no_proxy"); proxy != test.proxy || except != test.except {
				t.Errorf("proxy %q except for %q, want %q and %q", proxy, except, test.proxy, test.except)
			}
		})
	}
}
