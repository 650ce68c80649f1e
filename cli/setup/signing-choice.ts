/** Has the operator of `setup agent` or `init` choose whether agents require signed orders. */
import { keyDir } from '../../core/installed-paths.ts';
import { within, type Settings } from '../../install/kept-edits.ts';
import { ask } from '../migrate/text/prompts.ts';

const question = `Without signed orders, anyone who can reach Temporal can stop a node and delete
its storage. With them, each machine needs keys (docs/operate/security.md).
Require signed orders?`;

/** Without a terminal, the answer is yes. */
export async function askForSigning(): Promise<boolean> {
  return !process.stdin.isTTY || (await ask(question, 'no', 'yes')) === 'yes';
}

/**
 * Returns the agent's settings with that choice. Only the option changes an earlier one. An agent
 * that requires orders and has no keys yet gets no setting, and so takes no migration.
 */
export async function withSigning(
  config: Settings,
  { signing, hasKeys }: { readonly signing?: boolean | undefined; readonly hasKeys: boolean },
): Promise<Settings> {
  const { signing: present, ...others } = config;
  if (signing === undefined && present !== undefined) return config;
  const enforce = signing ?? (hasKeys || (await askForSigning()));
  const chosen = { ...(hasKeys && { keyDir }), ...within(present), enforce };
  return enforce && !('keyDir' in chosen) ? others : { ...config, signing: chosen };
}
