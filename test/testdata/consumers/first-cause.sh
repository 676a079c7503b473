# Chooses a runbook by the first line of --check, which is all that many monitoring systems keep.
case $(buoy status --check | head -n 1) in
OK:*) echo none ;;
*paused*) echo pause ;;
*'no leader'* | *'No leader'*) echo quorum ;;
*'cannot write to the cloud'*401*) echo token ;;
*HAProxy* | *haproxy*) echo haproxy ;;
*) echo unknown ;;
esac
