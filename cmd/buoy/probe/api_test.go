package probe

import (
	"net/http"
	"testing"
	"testing/synctest"
)

// silentAPI is a transport that never gets an answer.
type silentAPI struct{}

func (silentAPI) RoundTrip(req *http.Request) (*http.Response, error) {
	<-req.Context().Done()
	return nil, req.Context().Err()
}

func TestRequestWaitsAsLongAsTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, err := newAPI(Options{APIURL: "http://api.test/", IP: ip})
		if err != nil {
			t.Fatal(err)
		}
		a.client.Transport = silentAPI{}
		if answer, _ := a.requestJSON(t.Context(), http.MethodGet, "v2", nil); answer.Message != "api.test has not answered within 8s" {
			t.Errorf("got %q", answer)
		}
	})
}
