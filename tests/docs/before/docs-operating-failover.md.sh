# A database with an event log.
trilha init >/dev/null 2>&1
