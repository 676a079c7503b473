package daemon

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/api"
)

// TestCloseLeavesTheCloud: close also closes the connections to the API.
func TestCloseLeavesTheCloud(t *testing.T) {
	closed := make(chan struct{}, 10)
	cloud := httptest.NewUnstartedServer(http.NotFoundHandler())
	cloud.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateClosed {
			closed <- struct{}{}
		}
	}
	cloud.Start()
	defer cloud.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("dop_v1_test\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := &config.Config{Provider: config.Provider{Kind: "digitalocean", Cloud: &config.Cloud{
		TokenFile: token, Instance: "1001", APIURL: cloud.URL + "/", MetadataURL: cloud.URL + "/",
	}}}
	p := &parts{cfg: cfg, log: hclog.NewNullLogger(), metrics: api.NewMetrics("web", "lb1")}
	provider, err := p.openProvider()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := provider.Holder(t.Context(), netip.MustParseAddr("203.0.113.10")); err == nil || !strings.Contains(err.Error(), "404") {
		t.Fatalf("the cloud was not asked: %v", err)
	}
	select {
	case <-closed:
		t.Fatal("the connection is not kept: this test proves nothing")
	default:
	}
	if err := p.close(); err != nil {
		t.Error(err)
	}
	select {
	case <-closed:
	case <-time.After(2 * time.Minute):
		t.Error("a connection to the cloud is left open")
	}
}
