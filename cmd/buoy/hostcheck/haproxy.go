package hostcheck

import "github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"

// AdviceShrinkHAProxy is the remedy for a [haproxycfg.SizeError].
const AdviceShrinkHAProxy = "move long lists of rules or addresses into HAProxy's map and acl files, which do not count"

// haproxies is shared by all checks of this process, so that haproxy.cfg is parsed once for each change.
var haproxies haproxycfg.Cache

// ReadHAProxy returns the HAProxy with this process ID as the daemon reads it. [haproxycfg.Cache.FindByPID] says how
// the result may be used.
func ReadHAProxy(process int) (*haproxycfg.Running, error) { return haproxies.FindByPID(process) }
