/** Preflight: whether this machine's agent and storage host have loaded the needed families. */
import pLimit from 'p-limit';

import { hasCode } from '../../core/errors.ts';
import type { MigrationMode } from '../../core/phases.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { parseUri } from '../../storage/uris/instance-uris.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Check } from './findings.ts';

const recordsAtOnce = 32;

/** Adds a finding only if the migration uses a family that is not built in. */
export async function checkFamilies(
  context: AgentContext,
  { input, mode }: { readonly input: MigrationInput; readonly mode: MigrationMode },
  check: Check,
): Promise<boolean> {
  const builtIn = defaultFamilies().schemes;
  const schemes = new Set([input.source, input.target].map(({ log }) => parseUri(log).scheme));
  const needed = [...schemes].filter((scheme) => !builtIn.includes(scheme));
  if (needed.length === 0) return true;
  return check('families loaded', needed.join(', '), async () => {
    const { host } = context.config;
    requireSchemes(`the agent of machine ${host}`, { needed, loaded: context.families.schemes });
    const loaded = mode === 'live' ? await storageHostSchemes(context) : null;
    if (loaded !== null) requireSchemes(`the storage host of machine ${host}`, { needed, loaded });
    return 'all are';
  });
}

/** For `doctor`: the agent can open every recorded replica, and its storage host agrees. */
export async function checkMachineFamilies(context: AgentContext, check: Check): Promise<void> {
  const { files, families, config } = context;
  await check('families loaded', 'those of the records and of the storage host', async () => {
    const [hosted, stores] = await Promise.all([
      storageHostSchemes(context),
      knownReplicas(files, config.stateDir),
    ]);
    await pLimit(recordsAtOnce).map(stores, async (store) => {
      // A record that cannot be read is reported with its replica.
      requireFamilies(families, await store.read().catch(() => null));
    });
    const own = families.schemes;
    if (hosted !== null) {
      requireSchemes('the storage host', { needed: own, loaded: hosted });
      requireSchemes('the agent', { needed: hosted, loaded: own });
    }
    return families.families.map(({ name }) => name).join(', ');
  });
}

function requireSchemes(
  process: string,
  { needed, loaded }: { readonly needed: readonly string[]; readonly loaded: readonly string[] },
): void {
  const missing = needed.find((scheme) => !loaded.includes(scheme));
  if (missing === undefined) return;
  throw new Error(`${process} has no family with the scheme "${missing}" (${loaded.join(', ')})`);
}

/** Null if no storage host answers, which other checks report. */
async function storageHostSchemes({
  files,
  config,
}: AgentContext): Promise<readonly string[] | null> {
  const { hostAdminSocket: socket } = config;
  if ((await files.stat(socket)) === null) return null;
  try {
    // The whole report of a machine must arrive within a few seconds.
    const signal = AbortSignal.timeout(2_000);
    return await AdminClient.use({ socket, signal }, (client) => client.schemes());
  } catch (error) {
    const isLate = error instanceof Error && error.name === 'TimeoutError';
    if (isLate || hasCode(error, 'host.unreachable')) return null;
    throw error;
  }
}
