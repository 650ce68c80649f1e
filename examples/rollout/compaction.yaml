# A compaction that needs no attention, for a schedule (docs/operate/compaction.md).
compact: true

# A server with less to gain is not stopped.
minReclaimable: 30%

# A cluster that cannot begin is skipped and reported. The next run tries it again.
skipBlockedAfterSeconds: 5m

# A server that is replaced during the soak is given up, so that the run can end.
skipReplacedAfterSeconds: 15m

# No compaction begins after this time, even if a repair lets the run continue.
deadlineSeconds: 12h

soakSeconds: 1h
finalize: auto
replica:
  # After the soak, the old files are deleted, which frees the space.
  deleteSource: true
  # An agent that loses its workflow starts its stopped server.
  rescueAfterSeconds: 2m
