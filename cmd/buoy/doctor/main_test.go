package doctor

import (
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.UnsetProxyVariables()
	testutil.UseCommonUmask()
	m.Run()
}
