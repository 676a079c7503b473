require 'yaml'

# What the class buoy keeps of this node's buoy.yaml: the key timing, if the file has it. The fact is
# missing while the node has no file, or only the package's template.
Facter.add(:buoy_configured) do
  setcode do
    file = '/etc/buoy/buoy.yaml'
    config = YAML.safe_load(File.read(file)) if File.exist?(file)
    { 'kept' => config.slice('timing') } if config.is_a?(Hash) && config.dig('node', 'listen')
  end
end
