# A compaction that needs no attention, for a schedule (docs/operate/compaction.md).
compact: true

# A server with less to gain is not stopped.
minReclaimable: 30%

# A server that does not start on its new files returns to the old ones.
undoFailedStart: true

# After the soak, the old files are deleted, which frees the space.
soakSeconds: 1h
finalize: auto
replica: { deleteSource: true }
