package wiring

import (
	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/notify"
)

// RememberSecrets reads the files with secrets that c names, so that package redact knows the same secrets as in the
// daemon. Other processes call it before they run the operator's programs. It ignores errors: those programs run as the
// same user, and cannot read such a file either.
func RememberSecrets(c *config.Config) {
	_, _ = LoadSecrets(c)
	_, _ = notify.NewAlerts(c.Alerts, hclog.NewNullLogger())
	if cloud := c.Provider.Cloud; cloud != nil && cloud.TokenFile != "" {
		_, _ = cloudhttp.LoadToken(cloud.TokenFile)
	}
}
