package healthcheck

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	haproxyService = "" // This machine may run an HAProxy of its own, which no check must adopt.
	goleak.VerifyTestMain(m)
}
