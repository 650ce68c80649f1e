/** Advice for a user who has no installed control plane. */
import { errorRegistry, remedyFor } from '../../../core/error-registry.ts';
import { isErrorCode } from '../../../core/errors.ts';
import { launcherVariable } from '../../../core/migrate-launcher.ts';
import type { Occasion } from '../../../core/text/advice.ts';
import type { Wait } from '../../../core/view/run-view.ts';

/** The agent's configuration, if this is the command line that `migrate` has put on a server. */
export function launcherConfig(): string | undefined {
  return process.env[launcherVariable];
}

export function adviceFor(wait: Wait, occasion?: Occasion): string {
  const { code } = wait;
  if (code === undefined) return wait.remedy;
  return isErrorCode(code)
    ? remedyFor(errorRegistry[code], 'migrate', occasion)
    : 'See the agent’s log.';
}
