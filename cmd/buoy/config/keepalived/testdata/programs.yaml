# Converted from programs.conf. Do what TODO says, then run: buoy check

cluster: web                        # WEB (programs.conf:22); the same on all members
node:
  id: lb1
  listen: 10.0.0.5
peers: [10.0.0.6]                   # TODO: add a third member, such as a witness: two do not survive the loss of one

priority: 120

floating_ips: [10.0.0.100]
provider:
  # needs two capabilities, and no other program may add the addresses: /usr/share/doc/buoy/docs/layer2.md
  layer2: {interface: eth1}
  # TODO: /etc/keepalived/no-interpreter.sh (programs.conf:40): does it move the address? Then the provider has to run it: /usr/share/doc/buoy/docs/command.md

checks:
  - name: no_interpreter
    # /etc/keepalived/no-interpreter.sh does not begin with "#!" (programs.conf:2): keepalived cannot start it, and counts this check as passed. TODO: try it, because here it counts
    # runs as the daemon's user (programs.conf:2)
    command: [/bin/bash, /etc/keepalived/no-interpreter.sh, "80"]
  - name: windows
    # /etc/keepalived/windows.sh has the line ends of Windows (programs.conf:6): keepalived cannot start it, and counts this check as passed. TODO: try it, because here it counts
    # runs as the daemon's user (programs.conf:6)
    command: [/bin/bash, -c, ". <(tr -d '\\r' <\"$0\")", /etc/keepalived/windows.sh]
  - name: not_executable
    # /etc/keepalived/not-executable.sh is not executable (programs.conf:10): keepalived ignores this check. TODO: try it, because here it counts
    # runs as the daemon's user (programs.conf:10)
    command: [/bin/sh, -e, /etc/keepalived/not-executable.sh]
  - name: pipe
    # keepalived ran only ss (programs.conf:14), with the rest as its arguments. Here a shell runs all of it, so it may now fail
    command: [/bin/sh, -c, "ss -ltn | grep ':80 '"] # runs as the daemon's user (programs.conf:14)
  - name: loose
    # /usr/bin/curl has arguments without quotation marks (programs.conf:18): keepalived runs it without them
    command: [/usr/bin/curl, -sf, "http://127.0.0.1/?a=1&b=2"] # runs as the daemon's user (programs.conf:18)

# programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md
hooks:
  # /etc/keepalived/no-interpreter.sh does not begin with "#!" (programs.conf:40): keepalived cannot start it
  on_master: [/bin/bash, /etc/keepalived/no-interpreter.sh]
  # /etc/keepalived/state.sh has arguments without quotation marks (programs.conf:41): keepalived takes the first for a user, and does not run it
  on_backup: [/etc/keepalived/state.sh, BACKUP]

# Not needed here: virtual_router_id (programs.conf:24)
