# @summary A member of a buoy cluster, which forms by itself.
#
# @param config  buoy.yaml, key by key, without peers and bootstrap_expect. Without the key timing,
#                a node keeps the one that it has, because it must be the same on all members.
# @param secret  What `buoy keygen` has printed, the same on all members.
# @param token   The cloud's API token. A witness needs none.
# @param members How many there are: the cluster forms when all are there.
# @param peers   The addresses of all members. Without it they are collected from PuppetDB, to
#                which each exports its own. The first runs then fail until all have done so.
# @param package Attributes of the package, for instance {ensure => '1.2.0'}.
class buoy (
  Hash[String[1], Data]          $config,
  Sensitive[String[1]]           $secret,
  Optional[Sensitive[String[1]]] $token   = undef,
  Integer[1, 9]                  $members = 3,
  Optional[Array[String[1]]]     $peers   = undef,
  Hash[String[1], Data]          $package = { 'ensure' => 'installed' },
) {
  $file    = '/etc/buoy/buoy.yaml'
  $cluster = "buoy-${config['cluster']}"

  if $facts['buoy_configured'] {
    $timing = $facts['buoy_configured']['kept']
  } else {
    $timing = {}
  }
  # With $config first, the keys keep their order in the file. Its own timing wins.
  $settings = $config + $timing + $config

  package { 'buoy':
    * => $package,
  }

  # Owned by the daemon's user, which the package creates. Sensitive: in no log, report or diff.
  file {
    default:
      owner   => 'buoy',
      group   => 'root',
      mode    => '0600',
      require => Package['buoy'];
    '/etc/buoy/secret':
      content => $secret,
      notify  => Service['buoy'];
    '/etc/buoy/do-token': # read again when it changes, without a reload
      ensure  => bool2str($token =~ NotUndef, 'file', 'absent'),
      content => $token,
      before  => Service['buoy'];
  }

  # A new file is closed to other users. An existing one keeps its owner, group and mode.
  if $facts['buoy_config_mode'] {
    $access = { 'mode' => $facts['buoy_config_mode'] }
  } else {
    $access = { 'owner' => 'root', 'group' => 'buoy', 'mode' => '0640' }
  }

  # With a mistake, Puppet stops here: the old file stays, and the daemon is not touched.
  concat { $file:
    *            => $access,
    validate_cmd => '/usr/bin/buoy check %',
    require      => Package['buoy'],
    notify       => Service['buoy'],
  }
  concat::fragment { 'buoy.yaml':
    target  => $file,
    order   => '1',
    content => to_yaml($settings + { 'bootstrap_expect' => $members }),
  }
  concat::fragment { 'buoy.yaml, peers':
    target  => $file,
    order   => '2',
    content => "peers:\n",
  }
  if $peers {
    concat::fragment { 'buoy.yaml, all peers':
      target  => $file,
      order   => '3',
      content => $peers.map |$peer| { "- ${peer}\n" }.join,
    }
  } else {
    @@concat::fragment { "${cluster} ${trusted['certname']}":
      target  => $file,
      order   => '3',
      content => "- ${config['node']['listen']}\n",
      tag     => $cluster,
    }
    Concat::Fragment <<| tag == $cluster |>>
  }

  # A reload moves no address, so it is tried first. It fails, and changes nothing, if one
  # of the keys needs a restart. After an upgrade the package restarts the daemon itself.
  service { 'buoy':
    ensure  => running,
    enable  => true,
    restart => "/bin/sh -c 'systemctl reload buoy || { buoy check && systemctl restart buoy; }'",
  }
}
