# The mode of this node's buoy.yaml, such as "0640". The fact is missing while the node has no file. The class buoy
# needs it to keep the mode, because concat would set its own default.
Facter.add(:buoy_config_mode) do
  setcode do
    file = '/etc/buoy/buoy.yaml'
    format('%04o', File.stat(file).mode & 0o7777) if File.exist?(file)
  end
end
