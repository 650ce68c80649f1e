/** The copy of the command line that a server has while a `migrate` is open. It is not in PATH. */
export const migrateHome = '/opt/quorumshift-migrate';
export const migrateLauncher = `${migrateHome}/quorumshift`;

/** The launcher sets it to the path of the agent's configuration. */
export const launcherVariable = 'QUORUMSHIFT_MIGRATE_CONFIG';
