/**
 * What a migration's policy is where nothing is said: for the schema, the commands' options, and so
 * for the API and programs. Pure.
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
