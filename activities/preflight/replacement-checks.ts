/**
 * Preflight of a program upgrade (mode `binary`): checks its hooks, and whether the replica could
 * start again on its storage, as far as can be determined while it runs.
 */
import { hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import { checkRoots, recordStore, type AgentContext } from '../agent-context.ts';
import type { PreflightAnswer, PreflightScope } from '../contract.ts';
import { hooksOf } from '../hooks/hook-step.ts';
import type { Check } from './findings.ts';
import { hooksOfMode } from './hook-checks.ts';
import { checkRecord, type PreflightRequest } from './record-checks.ts';
import { checkState } from './state-checks.ts';

/** All are required. Without a probe, nothing confirms that the node has rejoined (ROLL-4). */
const neededHooks = hooksOfMode.binary;

type Size = Pick<PreflightAnswer, 'entries' | 'bytes'>;

/** Reports 0 bytes, because none are moved. */
export async function checkReplacement(
  context: AgentContext,
  request: PreflightRequest & PreflightScope,
  check: Check,
): Promise<Size> {
  const { input } = request;
  await check('hooks configured', neededHooks.join(', '), async () => {
    const hooks = hooksOf(context, input.replica);
    const absent = neededHooks.filter((hook) => hooks[hook] === 'none');
    if (absent.length > 0) throw new Error(`none for ${absent.join(', ')}`);
    return 'all are';
  });
  const allowed = await check('paths allowed', `under ${context.config.roots.join(', ')}`, () =>
    checkRoots(context, [input.source]).then(() => 'all are'),
  );
  if (!allowed) return { entries: '0', bytes: 0 };
  await checkRecord(context, request, check);
  const { files, directory } = recordStore(context, request);
  const isServed = (await files.stat(directory.lock)) !== null;
  if (request.survey && !isServed) return { entries: '0', bytes: 0 };
  const entries = isServed
    ? await checkServed(context, request, check)
    : await checkPresent(context, request, check);
  return { entries: String(entries), bytes: 0 };
}

/** The storage host keeps running, and serves the new process like the previous one. */
async function checkServed(
  context: AgentContext,
  { input }: PreflightRequest,
  check: Check,
): Promise<bigint> {
  let entries = 0n;
  await check('storage host', 'it serves the replica', async () => {
    const { hostAdminSocket: socket } = context.config;
    const { refusal, primary, firstIndex, lastIndex } = await AdminClient.use(
      { socket },
      (client) => client.show(replicaText(input.replica)),
    );
    if (refusal !== '') throw new Error(`it refuses the replica: ${refusal}`);
    entries = lastIndex - firstIndex + 1n;
    return `${primary?.family}, entries ${firstIndex}..${lastIndex}`;
  });
  return entries;
}

/** A locked instance is present, because the running replica has opened it. */
async function checkPresent(
  context: AgentContext,
  { input }: PreflightRequest,
  check: Check,
): Promise<bigint> {
  const { files, families } = context;
  let entries = 0n;
  await check(
    'instance present',
    'a state that a node can start on, or is running on',
    async () => {
      const instance = await families
        .open(input.source, 'read-only', { files })
        .catch((error: unknown) => {
          if (hasCode(error, 'instance.locked')) return error;
          throw error;
        });
      if (instance instanceof Error) return `held by ${instance.details['holder'] ?? '?'}`;
      try {
        await checkState(instance, [families.familyOf(input.source)]);
        const { firstIndex, lastIndex } = instance.state();
        entries = lastIndex - firstIndex + 1n;
        return `${instance.family}, entries ${firstIndex}..${lastIndex}`;
      } finally {
        await instance.close();
      }
    },
  );
  return entries;
}
