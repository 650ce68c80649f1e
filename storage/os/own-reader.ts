import { launcherVariable } from '../../core/migrate-launcher.ts';
import type { Reader } from '../../core/text/advice.ts';

/** Who reads the advice of this process. `migrate` marks the agent and command that it installs. */
export function ownReader(): Reader {
  return process.env[launcherVariable] === undefined ? 'installed' : 'migrate';
}
