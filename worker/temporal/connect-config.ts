/** The settings of the connection to Temporal, from its own variables and profiles. */
import { existsSync } from 'node:fs';

import { loadClientConnectConfig } from '@temporalio/envconfig';

/** A home directory that a sandbox hides has no profile, unless one is asked for by name. */
export function connectConfig(): ReturnType<typeof loadClientConnectConfig> {
  try {
    return loadClientConnectConfig();
  } catch (error) {
    const { code, path = '' } = error as NodeJS.ErrnoException;
    const isNamed = process.env['TEMPORAL_CONFIG_FILE'] ?? process.env['TEMPORAL_PROFILE'];
    const isHidden = (code === 'EACCES' || code === 'ENOTDIR') && !existsSync(path);
    if (!isHidden || isNamed !== undefined) throw error;
    return loadClientConnectConfig({ disableFile: true });
  }
}
