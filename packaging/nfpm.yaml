# The contents of the deb and the rpm. `packaging/build` runs nfpm in the folder to which the paths after
# src: belong; ARCH and VERSION are its own.
name: buoy
arch: ${ARCH}
version: ${VERSION}
section: net
priority: optional
maintainer: buoy maintainers <buoy-lb@users.noreply.github.com>
homepage: https://github.com/buoy-lb/buoy
license: Apache-2.0
description: |-
  keeps a floating IP on a healthy load balancer
  One small daemon runs beside each HAProxy. The daemons elect a leader by
  majority, which points the address at a healthy balancer through the cloud's
  API or by ARP on your own network, and keeps checking that it is still there.

# ca-certificates: for the cloud's API; not needed by a witness or with layer2. dbus: tells the daemon that it
# is only being restarted, so that it keeps the address.
recommends: [ca-certificates, dbus]
# What most balancers run; a witness has none.
suggests: [haproxy]

contents:
  - {src: buoy, dst: /usr/bin/buoy}
  - {dst: /etc/buoy, type: dir}
  - {dst: /etc/needrestart/conf.d, type: dir, packager: deb}
  # Upgrades and removals keep edited files. In the deb, `installed` copies these templates to /etc.
  - src: buoy.yaml
    dst: /etc/buoy/buoy.yaml
    type: config|noreplace
    packager: rpm
    file_info: {group: buoy, mode: 0640}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/buoy.conf, type: config|noreplace, packager: rpm}
  - {src: buoy.yaml, dst: /usr/share/buoy/buoy.yaml, packager: deb}
  - {src: needrestart.conf, dst: /usr/share/buoy/needrestart.conf, packager: deb}
  - {src: buoy.service, dst: /usr/lib/systemd/system/buoy.service}
  - {src: buoy-address@.service, dst: /usr/lib/systemd/system/buoy-address@.service}
  - {src: buoy-bridge.service, dst: /usr/lib/systemd/system/buoy-bridge.service}
  - {src: buoy.sysusers, dst: /usr/lib/sysusers.d/buoy.conf}
  - {src: man1, dst: /usr/share/man/man1, type: tree}
  - {src: man5, dst: /usr/share/man/man5, type: tree}
  - {src: buoy.bash, dst: /usr/share/bash-completion/completions/buoy}
  - {src: _buoy, dst: /usr/share/zsh/vendor-completions/_buoy, packager: deb}
  - {src: _buoy, dst: /usr/share/zsh/site-functions/_buoy, packager: rpm}
  - {src: buoy.fish, dst: /usr/share/fish/vendor_completions.d/buoy.fish}
  - {src: doc, dst: /usr/share/doc/buoy, type: tree}

scripts:
  postinstall: installed
  preremove: remove
  postremove: removed

overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers]
  rpm:
    depends: [systemd]
    scripts: {preinstall: preinstall}

rpm:
  buildhost: buoy # not the name of the machine, which would differ
