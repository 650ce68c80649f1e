/** When a pause that a workflow has taken is reported as in effect [OPS-20]. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

import { confirmHold, type Confirmer } from '../../client/resume/confirm-hold.ts';
import type { RunSubject } from '../../client/run-names.ts';
import type { QuorumshiftError } from '../../core/errors.ts';
import { namedClusters } from '../../core/migration/fleet-plan.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['Date'] }));
afterEach(() => void vi.useRealTimers());

const [fleet, cluster, member] = ['fleet/f', 'cluster/kv', 'replica/kv/n1'];
const hold = { kind: 'paused', by: 'ann', reason: '' } as const;

interface World {
  /** By workflow id. One that is missing does not answer. */
  readonly statuses: Readonly<Record<string, object>>;
  /** The member's record, by the time since the request. */
  readonly record?: (ms: number) => object | undefined;
  readonly isRepeat?: boolean;
  readonly kept?: { readonly hold: object | null } | null;
}

/** @returns the answer's code, the seconds that it took, and whether the hold was signalled */
async function answerTo(workflowId: string, world: World): Promise<string> {
  const { statuses, record, isRepeat = false, kept = { hold } } = world;
  const beganMs = Date.now();
  let signalled = '';
  const confirmer = {
    status: async (id: string) => statuses[id] ?? null,
    sleep: async (ms: number) => vi.setSystemTime(Date.now() + ms),
    sources: { records: async () => [{ record: record?.(Date.now() - beganMs) }] },
    store: { keep: async () => kept },
    signal: async () => void (signalled = ' signalled'),
  } as unknown as Confirmer;
  const subject = { workflowId, text: 'it', idName: 'rolloutId' } as RunSubject;
  const given = { request: { ...hold, operationId: 'o' }, accepted: { fresh: !isRepeat } };
  const code = await confirmHold(
    confirmer,
    subject,
    given as Parameters<typeof confirmHold>[2],
  ).then(
    () => 'confirmed',
    (error: QuorumshiftError) =>
      `${error.code}${/ on m1/.exec(error.details['commands'] ?? '')?.[0] ?? ''}`,
  );
  return `${code} ${Math.floor((Date.now() - beganMs) / 1000)}${signalled}`;
}

const input = { replica: { cluster: 'kv', member: 'n1' }, host: 'm1' };
const stopped = { input, view: { lease: 3 }, paused: true, stage: 'running', mayBeRescued: true };
const ofMember = (more: object = {}) => ({ [member]: { ...stopped, ...more } });
const ofCluster = (stage: string) => ({
  [cluster]: { rollout: { cluster: 'kv' }, members: [{ member: 'n1', stage }] },
  ...ofMember(),
});
const ofFleet = (...clusters: object[]) => ({ [fleet]: { clusters }, ...ofCluster('moving') });
const moving = { cluster: 'kv', stage: 'moving', total: 3 };
const soaking = { ...moving, stage: 'soaking' };
const full = (last: object) =>
  ofFleet(...Array.from({ length: namedClusters - 1 }, () => soaking), last);
const held = { lease: 3, holds: [hold] };
const unreached = 'hold.not-on-machine on m1 10 signalled';
const early = { mayBeRescued: false, stage: 'preflight' };

test.for<[string, string, World, string]>([
  ['its record has it', member, { statuses: ofMember(), record: () => held }, 'confirmed 0'],
  [
    'its record gets it later',
    member,
    { statuses: ofMember(), record: (ms) => (ms > 3000 ? held : { lease: 3, holds: [] }) },
    'confirmed 3',
  ],
  ['its agent is silent', member, { statuses: ofMember() }, unreached],
  [
    'a rescue has taken the replica',
    member,
    { statuses: ofMember(), record: () => ({ ...held, lease: 4 }) },
    unreached,
  ],
  [
    'a recovery is running',
    member,
    { statuses: ofMember(), record: () => ({ ...held, recovery: { isRunning: true } }) },
    unreached,
  ],
  [
    'it is paused on its machine',
    member,
    { statuses: ofMember(), record: () => ({ localPause: hold }) },
    'confirmed 0',
  ],
  [
    'nothing rescues it',
    member,
    { statuses: ofMember({ mayBeRescued: false, paused: false }) },
    'confirmed 0',
  ],
  ['it is paused before its stop', member, { statuses: ofMember(early) }, 'confirmed 0'],
  [
    'it is up, and has not heard of it',
    member,
    { statuses: ofMember({ ...early, paused: false }) },
    'confirmed 10',
  ],
  ['its workflow is silent', member, { statuses: {} }, 'hold.not-on-machine 10 signalled'],
  [
    'the store is silent too',
    member,
    { statuses: ofMember(), kept: null },
    'hold.not-on-machine on m1 10',
  ],
  [
    'the store says that it was lifted',
    member,
    { statuses: ofMember(), kept: { hold: null } },
    'confirmed 10',
  ],
  [
    'a repeat finds it lifted',
    member,
    { statuses: ofMember({ paused: false }), isRepeat: true },
    'confirmed 0',
  ],
  ['a repeat finds it standing', member, { statuses: ofMember(), isRepeat: true }, unreached],
  [
    'a first request finds it not taken yet',
    member,
    { statuses: ofMember({ paused: false }) },
    unreached,
  ],
  [
    'a repeat finds the fleet stopped',
    fleet,
    {
      statuses: { ...ofFleet(), [fleet]: { clusters: [moving], paused: false, stage: 'stopped' } },
      isRepeat: true,
    },
    unreached,
  ],
  ['a member is moving', cluster, { statuses: ofCluster('moving') }, unreached],
  ['no member is moving', cluster, { statuses: ofCluster('soaking') }, 'confirmed 0'],
  ['its workflow is silent', cluster, { statuses: {} }, 'hold.kept 10 signalled'],
  ['a cluster is moving', fleet, { statuses: ofFleet(moving) }, unreached],
  [
    'its clusters soak, or have not begun',
    fleet,
    { statuses: ofFleet(soaking, { ...moving, total: 0 }) },
    'confirmed 0',
  ],
  ['a full list ends with a calm cluster', fleet, { statuses: full(soaking) }, 'confirmed 0'],
  [
    'a full list ends with one that needs attention',
    fleet,
    { statuses: full({ ...soaking, attention: {} }) },
    'hold.kept 10 signalled',
  ],
  [
    'a full list ends with one that does not soak',
    fleet,
    { statuses: full({ ...moving, stage: 'finalizing' }) },
    'hold.kept 10 signalled',
  ],
])('if %s, the pause of %s', async ([, workflowId, world, expected]) => {
  expect(await answerTo(workflowId, world)).toBe(expected);
});
