/**
 * The defaults of a migration's policy, for the schema and the commands' options, and thus also for
 * the API and for programs. Pure.
 */
export const migrationDefaults = {
  approval: 'none',
  soakSeconds: 0,
  finalize: 'manual',
  probeEverySeconds: 60,
  probeFailures: 3,
  validateEverySeconds: 3600,
  proofMaxAgeSeconds: null,
  appendP99Ms: null,
  deleteSource: false,
  bytesPerSecond: null,
} as const;

/** How long a node may be stopped before somebody is told, unless its agent says otherwise. */
export const defaultPlannedStopSeconds = 900;
