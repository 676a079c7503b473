package keepalived

import (
	"maps"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// unneeded lists the settings that buoy does not need. It has exact names and no patterns, so that a misspelled setting
// is reported instead of dropped.
var unneeded = strings.Fields(`
	accept bfd_cpu_affinity bfd_instance bfd_no_swap bfd_priority bfd_process_name bfd_rlimit_rttime bfd_rt_priority
	check_unicast_src checker_cpu_affinity checker_log_all_failures checker_no_swap checker_priority checker_process_name
	checker_rlimit_rttime checker_rt_priority child_wait_time config_save_dir data_use_instance dbus_no_interface_name
	dbus_service_name debug default_interface disable_local_igmp dont_track_primary down_timer_adverts dynamic_interfaces
	enable_dbus enable_script_security enable_snmp_checker enable_snmp_keepalived enable_snmp_rfc enable_snmp_rfcv2
	enable_snmp_rfcv3 enable_snmp_vrrp enable_traps fifo_write_vrrp_states_on_reload garp_extra_if garp_group
	garp_lower_prio_delay garp_lower_prio_repeat garp_master_delay garp_master_refresh garp_master_refresh_repeat
	garp_master_repeat global_tracking higher_prio_send_advert include_check instance interface_up_down_delays
	kernel_rx_buf_size linkbeat_interfaces linkbeat_use_polling log_unknown_vrids lower_prio_no_advert lvs_flush
	lvs_flush_on_stop lvs_id lvs_netlink_cmd_rcv_bufs lvs_netlink_cmd_rcv_bufs_force lvs_netlink_monitor_rcv_bufs
	lvs_netlink_monitor_rcv_bufs_force lvs_notify_fifo lvs_notify_fifo_script lvs_sync_daemon lvs_sync_daemon_inteface
	lvs_sync_daemon_interface lvs_timeouts max_auto_priority mcast_dst_ip mcast_src_ip min_auto_priority_delay
	namespace_with_ipsets native_ipv6 net_namespace net_namespace_ipvs nftables nftables_counters nftables_ifindex
	nftables_ipvs nftables_ipvs_priority nftables_ipvs_start_fwmark nftables_priority no_accept no_checker_emails
	no_email_faults no_virtual_ipaddress notify_fifo_script notify_priority_changes old_unicast_checksum preempt
	process_monitor_rcv_bufs process_monitor_rcv_bufs_force process_name process_names promote_secondaries random_seed
	reload_check_config reload_file reload_repeat reload_time_file router_id rs_init_notifies script_user
	shutdown_script_timeout skip_check_adv_addr smtp_alert_checker smtp_connect_timeout smtp_helo_name snmp_server
	snmp_socket startup_script_timeout strict_mode sync_group_tracking_weight timer_expired_backup tmp_config_directory
	track_src_ip umask unicast_fault_no_peer unicast_src_ip unicast_ttl use_pid_dir use_symlink_paths v3_checksum_as_v2
	version virtual_router_id vmac_addr_prefix vmac_garp_intvl vmac_prefix vmac_xmit_base vrf vrrp_check_unicast_src
	vrrp_cpu_affinity vrrp_down_timer_adverts vrrp_garp_extra_if vrrp_garp_interval vrrp_garp_lower_prio_delay
	vrrp_garp_lower_prio_repeat vrrp_garp_master_delay vrrp_garp_master_refresh vrrp_garp_master_refresh_repeat
	vrrp_garp_master_repeat vrrp_gna_interval vrrp_higher_prio_send_advert vrrp_ipsets vrrp_iptables
	vrrp_lower_prio_no_advert vrrp_mcast_group4 vrrp_mcast_group6 vrrp_min_garp vrrp_netlink_cmd_rcv_bufs
	vrrp_netlink_cmd_rcv_bufs_force vrrp_netlink_monitor_rcv_bufs vrrp_netlink_monitor_rcv_bufs_force vrrp_nftables
	vrrp_no_swap vrrp_notify_fifo_script vrrp_notify_priority_changes vrrp_owner_ignore_adverts vrrp_priority
	vrrp_process_name vrrp_rlimit_rttime vrrp_rt_priority vrrp_rx_bufs_multiplier vrrp_rx_bufs_policy
	vrrp_skip_check_adv_addr vrrp_startup_delay vrrp_strict vrrp_version`)

// unsupported are the settings without a counterpart in buoy, and what to do instead.
var unsupported = map[string]string{
	"vrrp_instance":              "keepalived ignores it, too, because there is another one of that name before it",
	"vrrp_sync_group":            "it has no vrrp_instance here",
	"process":                    "a check of kind command can run pgrep -f",
	"virtual_server":             "buoy does not balance connections; HAProxy does, or keepalived without vrrp_instance",
	"virtual_server_group":       "buoy does not balance connections; HAProxy does, or keepalived without vrrp_instance",
	"virtual_routes":             "a hook on_master can set routes",
	"virtual_rules":              "a hook on_master can set rules",
	"static_ipaddress":           "it belongs to the system's network configuration",
	"static_routes":              "it belongs to the system's network configuration",
	"static_rules":               "it belongs to the system's network configuration",
	"track_group":                "it belongs to the system's network configuration",
	"track_file":                 "a check of kind command can read the file",
	"vrrp_track_file":            "a check of kind command can read the file",
	"track_bfd":                  "timing sets when a silent member counts as failed",
	"use_vmac":                   "the address moves and is announced, but the MAC address stays",
	"use_vmac_addr":              "the address moves and is announced, but the MAC address stays",
	"use_ipvlan":                 "the address is added to the interface itself",
	"notify_deleted":             "buoy has no such state",
	"notify_fifo":                "a hook can write to a FIFO",
	"vrrp_notify_fifo":           "a hook can write to a FIFO",
	"notify_master_rx_lower_pri": "buoy itself takes the address back",
	"startup_script":             "systemd's ExecStartPre= runs one",
	"shutdown_script":            "systemd's ExecStopPost= runs one",
	"full_command":               "a check of kind command can run pgrep -f",
	"param_match":                "a check of kind command can run pgrep -f",
	"quorum":                     "a check of kind command can count processes",
	"quorum_max":                 "a check of kind command can count processes",
	"delay":                      "fall and rise have the same purpose",
	"terminate_delay":            "fall has the same purpose",
	"fork_delay":                 "rise has the same purpose",
}

// instanceKeywords lists the settings of a vrrp_instance that buoy has too. If such a statement is still unread at the
// end, it stands outside of an instance.
var instanceKeywords = strings.Fields(`track_script track_process track_interface virtual_ipaddress virtual_ipaddress_excluded
	unicast_peer authentication auth_hmac interface state priority nopreempt preempt_delay advert_int
	notify notify_master notify_backup notify_fault notify_stop`)

// explainUnreadStatements writes comments for the mistakes in groups, for the statements on which no setting of buoy
// depends, for the skipped units and for the includes that matched no file.
func (c *conversion) explainUnreadStatements() {
	c.explainGroupMistakes()
	var dropped []string
	for _, n := range slices.DeleteFunc(c.file.findUnread(), c.isGroupMistake) {
		keyword := n.words[0]
		if advice, ok := unsupported[keyword]; ok {
			c.reportMissingSetting(n, "has no counterpart", ": "+advice)
		} else if slices.Contains(instanceKeywords, keyword) {
			c.reportMissingSetting(n, "is outside of its vrrp_instance, so keepalived ignores it", ". TODO: write it there, and convert again")
		} else if slices.Contains(unneeded, keyword) {
			dropped = append(dropped, keyword+" ("+c.formatPosition(n.at)+")")
		} else {
			c.reportMissingSetting(n, "is unknown", ". TODO: a typo?")
		}
	}
	for _, u := range c.skippedUnits {
		c.writeComment(0, "%s (%s) is another cluster: a second daemon, with its own port, data_dir, socket and http", u.name(), c.formatPosition(u.firstSection().at))
	}
	for _, at := range c.source.MissingIncludes {
		c.writeComment(0, "TODO: include (%s): no such file here; if there should be one, convert where it is", c.formatPosition(at))
		c.result.Missing = append(c.result.Missing, c.formatPosition(at)+": include: no such file here")
	}
	if len(dropped) > 0 {
		c.writeBlankLine()
		c.writeNoteList("Not needed here:", dropped)
	}
}

// explainOtherHosts writes a comment if lines are left out because they are for other hosts.
func (c *conversion) explainOtherHosts() {
	names := c.source.Hosts
	own := names[c.source.Host]
	delete(names, c.source.Host)
	others := "@" + strings.Join(slices.Sorted(maps.Keys(names)), ", @")
	if len(names) == 0 {
		return
	}
	switch {
	case own, len(names) == 1: // With a single name, this host is presumably the other member of a pair.
		c.writeNote(0, "For @%s. The lines for %s are left out: --host NAME converts them", c.source.Host, others)
	default:
		c.writeNote(0, "TODO: choose the host: --host NAME. There are lines for %s, and none for this one, %s",
			others, c.source.Host)
	}
}

// reportMissingSetting reports a statement that does not become a setting of buoy, in a comment and in the summary. It
// shows only the beginning of the statement, which is never a secret. Only the comment continues with more.
func (c *conversion) reportMissingSetting(n *statement, why, more string) {
	what := n.words[0]
	if n.block && len(n.words) > 1 {
		what = strings.Join(n.words, " ")
	}
	c.writeComment(0, "%s (%s) %s%s", what, c.formatPosition(n.at), why, more)
	c.result.Missing = append(c.result.Missing, config.Printablef("%s: %s %s", c.formatPosition(n.at), what, why))
}
