package setup

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

func TestSetupForIPv4SurvivesAFailedListOfIPv6(t *testing.T) {
	cloud := dotest.New(dotest.Options{})
	defer cloud.Close()
	cloud.AddToken("web", "dop_v1_good", dotest.AssignScopes()...)
	cloud.AddDroplet(dotest.Droplet{ID: 101, Name: "lb1", Region: "nyc3"})
	ipv4 := addr("203.0.113.10")
	if err := cloud.AddReservedIP(ipv4, "nyc3", 101); err != nil {
		t.Fatal(err)
	}
	api, metadata := httptest.NewServer(cloud.API()), httptest.NewServer(cloud.Metadata(101))
	defer api.Close()
	defer metadata.Close()
	m := droplet()
	m.config = &config.Config{Provider: config.Provider{Cloud: &config.Cloud{APIURL: api.URL, MetadataURL: metadata.URL, Instance: "101"}}}
	for _, status := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusInternalServerError} {
		cloud.ClearFaults()
		cloud.Inject(dotest.Fault{Path: "/v2/reserved_ipv6", Effect: dotest.Refuse, Status: status})
		s, shown := answering(t, Options{}, "")
		a, err := s.tryToken(t.Context(), m, "dop_v1_good")
		if err != nil {
			t.Fatalf("%d: %v", status, err)
		}
		wantTexts(t, shown.String(), "Cannot list the account's IPv6 addresses")
		if chosen, err := s.chooseAddresses(t.Context(), m, a); err != nil || chosen[0].IP != ipv4 {
			t.Errorf("%d: setup chooses %v, %v", status, chosen, err)
		}
		s.IPs = []netip.Addr{ipv4, addr("2001:db8::10")}
		if _, err := s.chooseAddresses(t.Context(), m, a); !errors.Is(err, assigner.ErrIPv6NotListed) {
			t.Errorf("%d: with an IPv6 address in --ip: %v", status, err)
		}
	}
}
