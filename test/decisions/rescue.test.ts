/** When an agent starts a node by itself, and when it must not. stories.ts explains the tables. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';

import { expect } from 'vitest';

import { contextOf } from '../../activities/agent-context.ts';
import { keepAlive } from '../../activities/control/keep-alive.ts';
import { own } from '../../activities/control/take-replica.ts';
import { setControl } from '../../activities/create-activities.ts';
import { parkedBoltFiles } from '../../activities/space/source-files.ts';
import { contractVersion } from '../../core/ids.ts';
import { stepsFrom } from '../../core/phases.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import {
  pauseLocally,
  readLocalPause,
  resumeLocally,
} from '../../storage/binding/migration/local-pause.ts';
import { awaitedRescue } from '../../storage/binding/migration/rescue-terms.ts';
import { trimmingOf } from '../../storage/trimming.ts';
import { recoverReplica } from '../../worker/recovery/recover-replica.ts';
import { RescueWatch } from '../../worker/recovery/rescue-watch.ts';
import { isMeantToWait } from '../../workflows/replica/keep-alive.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { replica } from '../activities/steps/machine-driver.ts';
import { type Fields, withFields } from '../workflows/situations.ts';
import { events, put } from './events.ts';
import { Machine, type Setting } from './machine.ts';
import {
  all,
  asks,
  goesTo,
  holds,
  records,
  recordsNothing,
  refuses,
  stating,
  succeeds,
  touchesNothing,
  type Check,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';
import { decisionBy } from '../workflows/standing.ts';

function call({ context: { agentId }, world }: Machine) {
  const token = { lease: world.memory.view?.lease ?? 0, step: world.memory.step };
  return { contractVersion, agentId, replica, migrationId: 'm1', ...token };
}

/** Lets a new agent check for silent workflows at these times, in seconds. */
async function watch(m: Machine, ...times: readonly number[]): Promise<void> {
  const agent = new RescueWatch(m.context);
  for (const seconds of times) await agent.look(seconds * 1000);
}

function takeOver(
  m: Machine,
  more: { readonly rescues?: true; readonly holds?: true },
): Promise<unknown> {
  // An agent declines the default rescue of a node that it cannot start.
  m.world.hooks['start'] = { exec: ['true'] };
  const { context, input, record } = m;
  const claim = { agentId: context.agentId, claim: 'next', expectedLease: record?.lease ?? 0 };
  return own(context, { ...claim, input, inputDigest: inputDigest(input), ...more });
}

/** The keep-alive of a workflow in this state. */
function report(m: Machine, given: Fields<ReplicaState>): Promise<unknown> {
  const state = withFields(new ReplicaState({ input: m.input, inputDigest: '' }, 0), given);
  return keepAlive(m.context, { ...call(m), holds: isMeantToWait(state), rescues: true });
}

const starts = (m: Machine): number => readFileSync(`${m.root}/starts`).length;

const rescueEvents: Events = {
  armed: (m) => keepAlive(m.context, { ...call(m), holds: false, rescues: true }),
  'workflow is abandoned': (m) => report(m, { abandon: decisionBy('abandoned', 'replica/kv/n1') }),
  'workflow has failed': (m) => report(m, { problem: { kind: 'failed', reason: '', remedy: '' } }),
  'workflow works': (m) => report(m, {}),
  'workflow pauses': (m) =>
    setControl(m.context, {
      ...call(m),
      order: { lease: 1, version: 1 },
      paused: true,
      bytesPerSecond: null,
    }),
  'a workflow takes over': (m) => takeOver(m, { rescues: true }),
  'a paused workflow takes over': (m) => takeOver(m, { rescues: true, holds: true }),
  'a workflow without a rescue takes over': (m) => takeOver(m, {}),
  'local pause': (m) => pauseLocally(m.store, { by: 'ann', reason: 'repairing the disk' }),
  'local resume': (m) => resumeLocally(m.store, 'ann'),
  'local pause is damaged': (m) => put(m.store.directory.localPause, '{'),
  'local pause as released': (m) =>
    put(m.store.directory.localPause, readFileSync('test/golden/local-pause-1.json')),
  'failure as released': (m) =>
    put(m.store.directory.failedRescue, readFileSync('test/golden/failed-rescue-1.json')),
  'node starts during the rescue': (m) => {
    const { rename } = { ...m.files };
    m.hasOtherState = true;
    m.files.rename = (from, to) => {
      if (to === m.store.directory.control) m.world.nodeRuns = true;
      return rename(from, to);
    };
  },
  'pause arrives during the rescue': (m) => {
    const { localPause } = m.store.directory;
    m.world.hooks['repoint'] = {
      exec: ['cp', resolve('test/golden/local-pause-1.json'), localPause],
    };
  },
  'probe fails until the second start': (m) => {
    m.world.hooks['start'] = { exec: ['sh', '-c', `printf x >>${m.root}/starts`] };
    m.world.hooks['probe'] = { exec: ['grep', '-q', 'xx', `${m.root}/starts`] };
  },
  // A trim changes the files' times and blocks, but not their state.
  'source is trimmed': async ({ context, record, files }) => {
    const migration = record?.migration ?? expect.unreachable();
    const paths = await parkedBoltFiles(contextOf(context, migration), migration);
    const how = { pace: async () => {}, confirm: async () => {} };
    expect(await trimmingOf(context.families).trimFiles(files, paths, how)).not.toEqual([]);
  },
  'a restore begins': ({ world }) => (world.nodeRuns = true),
  'the restore ends': ({ world }) => (world.nodeRuns = false),
  'start is repaired': (m) => (m.world.hooks['start'] = { exec: ['true'] }),
  recover: (m) =>
    recoverReplica(
      m.context,
      { replica, by: 'ann', isBack: true, approved: null, standalone: null },
      { signal: new AbortController().signal, onProgress: () => {} },
    ),
  'silence of 299 s': (m) => watch(m, 0, 299),
  silence: (m) => watch(m, 0, 300),
  '15 s pass': (m) => watch(m, 0, 15),
};

function on(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new Machine(root, setting), { ...events, ...rescueEvents });
}

const stories = on({});

const isLeftAlone = stating('leaves the node alone', all(succeeds, touchesNothing, recordsNothing));
const rollsBack = all(records({ lastEnded: { result: 'rolled-back' } }), holds('source', 9n));
const soaks = records({ migration: { phase: 'soak' } });

function hasFailed(reason: string, isRepeated: boolean): Check {
  return stating(isRepeated ? 'is repeated' : 'waits for an operator', async ({ machine }) =>
    expect((await awaitedRescue(machine.store))?.failed).toMatchObject({
      reason: expect.stringContaining(reason),
      isRepeated,
    }),
  );
}

stories('a rescue follows the workflow that owns the replica [AVAIL-6]', {
  'at copy, silence': isLeftAlone,
  'at copy, armed, silence of 299 s': isLeftAlone,
  'at copy, armed, silence': rollsBack,
  'at copy, armed, source is unreadable, silence': hasFailed('', false),
  'at copy, armed, workflow pauses, silence': isLeftAlone,
  'at copy, armed, workflow pauses, a workflow takes over, silence': isLeftAlone,
  'at copy, armed, workflow is abandoned, silence': isLeftAlone,
  'at copy, armed, workflow has failed, silence': isLeftAlone,
  'at copy, armed, workflow has failed, workflow works, silence': rollsBack,
  'at copy, armed, workflow has failed, copy, silence': rollsBack,
  'at copy, armed, workflow has failed, a workflow takes over, silence': rollsBack,
  'at copy, armed, a paused workflow takes over, silence': isLeftAlone,
  'at copy, armed, a workflow without a rescue takes over, silence': isLeftAlone,
  // The second call is a late one of the first workflow.
  'at copy, armed, a workflow without a rescue takes over, armed, silence': isLeftAlone,
});

stories('a rescue stops no running node [AVAIL-6]', {
  'at soak, rollback, armed, node runs, silence': isLeftAlone,
  'at soak, rollback, armed, node starts during the rescue, silence': [
    records({ migration: { phase: 'rollback-stop' } }),
    touchesNothing,
  ],
  'at soak, rollback, armed, silence': rollsBack,
  'at soak, rollback, armed, node is sealed, silence': isLeftAlone,
});

const failedStart = 'at copy, rollback, at start-back, armed, start is broken, silence';
const failedProbe = 'at copy, armed, node is silent, probe fails until the second start, silence';

stories('a failed start is repeated, but not during a repair [AVAIL-7]', {
  [failedStart]: hasFailed('The start hook of c1/m1 failed', true),
  [`${failedStart}, start is repaired, 15 s pass`]: rollsBack,
  [`${failedStart}, start is repaired, source is written, 15 s pass`]: [
    records({ migration: { phase: 'start-back' } }),
    hasFailed('its files have changed', false),
  ],
  [`${failedStart}, start is repaired, node is silent, a restore begins, 15 s pass`]: isLeftAlone,
  [`${failedStart}, start is repaired, failure as released, node is silent, a restore begins, silence`]:
    isLeftAlone,
  [`${failedProbe}, a restore begins, source is written, 15 s pass, the restore ends, 15 s pass`]: [
    hasFailed('its files have changed', false),
    ({ machine }) => expect(starts(machine)).toBe(1),
  ],
  [`${failedStart}, start is repaired, failure as released, node is sealed, silence`]: rollsBack,
  [`${failedStart}, start is repaired, failure as released, silence`]: [
    isLeftAlone,
    hasFailed('gone backwards', false),
  ],
  [`${failedProbe}, 15 s pass`]: [rollsBack, ({ machine }) => expect(starts(machine)).toBe(2)],
});

const isPaused = stating('stays paused', async ({ machine: { store, record } }) =>
  expect(record && (await readLocalPause(store, record))).toMatchObject({ by: 'ann' }),
);

stories('a local pause holds every step and the rescue [OPS-19]', {
  'at copy, armed, local pause, silence': [
    isLeftAlone,
    ({ machine }) =>
      expect(readFileSync(machine.store.directory.localPause)).toEqual(
        readFileSync('test/golden/local-pause-1.json'),
      ),
  ],
  'at copy, armed, local pause as released, copy': refuses('replica.paused-locally', 'ann'),
  'at copy, armed, local pause is damaged, copy': refuses('replica.paused-locally'),
  'at copy, armed, local pause, a workflow takes over, silence': [isLeftAlone, isPaused],
  'at copy, armed, local pause, local resume, copy': goesTo('publish'),
  'at copy, armed, local pause, local resume, silence': rollsBack,
  'at copy, armed, pause arrives during the rescue, silence': records({
    migration: { phase: 'unfence' },
  }),
  'at copy, armed, local pause, recover': rollsBack,
  'at copy, armed, local pause, recover, second migration, stop': goesTo('fence'),
  'at soak, local pause, adopt': records({ migration: null }),
  'at soak, local pause, finalize': refuses('replica.paused-locally'),
  'at soak, finalize, local pause': refuses('local-pause.refused', 'no migration'),
});

const steps = stepsFrom('stop', 'stopped');
const [uncopied, copied, cutOver] = [steps.slice(1, 5), steps.slice(5, 9), steps.slice(9, 12)];
const waits = hasFailed('gone backwards', false);

/**
 * Returns two rows for each phase: one without damage, and one in which every copy loses an entry.
 */
function inEveryPhase(): Record<string, Check> {
  const rows = [...uncopied, ...copied, ...cutOver].flatMap((phase) => {
    const at = `at ${phase}, armed`;
    const ofTarget =
      uncopied.includes(phase) || phase === 'publish' ? '' : ', target loses an entry';
    return [
      [`${at}, silence`, cutOver.includes(phase) ? soaks : rollsBack],
      [`${at}, source loses an entry${ofTarget}, silence`, waits],
    ] as const;
  });
  return Object.fromEntries(rows);
}

stories('no rescue starts a node on a log that has shrunk [CUT-12]', {
  'at stop, armed, silence': rollsBack,
  ...inEveryPhase(),
});

stories('a loss before the first copy has ended waits for an operator [CUT-12]', {
  'at fence, source loses an entry, copy': asks('source-behind', 'but ended at 9'),
  'at copy, source loses an entry, copy': asks('source-behind'),
  'at copy, source loses an entry, accept source-behind, at soak': holds('target', 8n),
  'at copy, source loses an entry, rollback, discard': asks('source-behind'),
  'at copy, source loses an entry, rollback, accept source-behind, at ended': holds('source', 8n),
  'at copy, rollback, at unfence, source loses an entry, unfence': asks('source-behind'),
  'at copy, rollback, at start-back, source loses an entry, start-back': asks('source-behind'),
  'at copy, source is unreadable, rollback, discard': refuses('migration.no-copy'),
  // The node ran between the stop and the fence.
  'at fence, source is written, fence, source loses an entry, copy': asks('source-behind'),
  'at look, source is written, look, source loses an entry, copy': asks('source-behind'),
  'at fence, source is cut by a new leader, at soak': holds('target', 6n),
});

const compacting = on({ from: 'boltdb', to: 'boltdb', isInPlace: true, hasVaultDb: true });

compacting('a trim is no loss, and hides none [CUT-12] [SPACE-5]', {
  'at copy, armed, source is trimmed, silence': rollsBack,
  'at copy, armed, source is trimmed, source loses an entry, silence': waits,
  'at copy, armed, at start, source is trimmed, silence': soaks,
  'at copy, armed, at start, source is trimmed, target loses an entry, silence': waits,
});

compacting('a rescue starts no node that would recover its peers [AVAIL-4]', {
  'at stop, armed, source gets peers.json, silence': [isLeftAlone, hasFailed('peers.json', true)],
});
