# A cron job that names the daemon in both ways. Cron mails whatever it prints on stderr.
buoy --socket "$SOCKET" leader
