# What a Nagios server makes of the plugin: its exit status, and the word that begins its output.
output=$(buoy status --check)
echo "$? ${output%%:*}"
