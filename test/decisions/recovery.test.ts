/** What `recover` does without Temporal, and what it refuses. stories.ts explains the tables. */
import { expect, test } from 'vitest';

import { own } from '../../activities/control/take-replica.ts';
import { phaseNames } from '../../core/phases.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { recoverReplica, type RecoveryRun } from '../../worker/recovery/recover-replica.ts';
import { recoverySteps, type RecoveryOrder } from '../../worker/recovery/recovery-plan.ts';
import { RescueWatch } from '../../worker/recovery/rescue-watch.ts';
import { failedAttempt, rescueOf, rescueReplica } from '../../worker/recovery/rescue.ts';
import { replica } from '../activities/steps/machine-driver.ts';
import { events } from './events.ts';
import { Machine, type Setting } from './machine.ts';
import {
  all,
  fails,
  holds,
  records,
  recordsNothing,
  refuses,
  stating,
  succeeds,
  touchesNothing,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

function recover(
  { context }: Machine,
  order: Partial<RecoveryOrder> = {},
  run: Partial<RecoveryRun> = {},
): Promise<unknown> {
  return recoverReplica(
    context,
    { replica, by: 'ann', isBack: false, approved: null, standalone: null, ...order },
    { signal: new AbortController().signal, onProgress: () => {}, ...run },
  );
}

const final = { reason: 'a loss', isRepeated: false };
const back = { isBack: true, standalone: 'the others serve' };

const recoveries: Events = {
  recover: (m) => recover(m),
  'recover --rollback': (m) => recover(m, { isBack: true }),
  'recover --rollback --standalone': (m) => recover(m, back),
  'recover --accept source-behind': (m) => recover(m, { accepted: ['source-behind'] }),
  'recover --approve': (m) => recover(m, { approved: m.record?.migration?.proof?.digest ?? '' }),
  'recover --approve another': (m) => recover(m, { approved: '0'.repeat(64) }),
  rescue: (m) => rescueReplica(m.context, replica),
  'a rescue that is held': (m) =>
    rescueReplica(m.context, replica, { isAllowed: async () => false }),
  'a rescue after a final failure': (m) => rescueReplica(m.context, replica, { failed: final }),
  'a rescue after unreadable files': (m) =>
    rescueReplica(m.context, replica, {
      failed: { ...final, isRepeated: true, files: 'unreadable' },
    }),
  'the agent looks during recover': (m) => {
    const lines: string[] = [];
    const agent = new RescueWatch({ ...m.context, log: (line) => void lines.push(line) });
    const beforeStep = async (): Promise<void> => {
      for (const atMs of [0, 600_000]) await agent.look(atMs);
      expect(lines).toEqual([]);
    };
    return recover(m, {}, { beforeStep });
  },
  'the agent looks during its own rescue': async (m) => {
    const lines: string[] = [];
    const findHolders = async (): Promise<[]> => {
      for (const atMs of [0, 600_000]) await agent.look(atMs);
      return [];
    };
    const agent = new RescueWatch({
      ...m.context,
      findHolders,
      log: (line) => void lines.push(line),
    });
    for (const atMs of [0, 600_000]) await agent.look(atMs);
    expect(lines.filter((line) => line.includes('without an operator'))).toHaveLength(1);
  },
  'a workflow takes over during recover': (m) => {
    const beforeStep = async (): Promise<void> => {
      const { context, input, record } = m;
      const claim = { agentId: context.agentId, claim: 'next', expectedLease: record?.lease ?? 0 };
      await own(context, { ...claim, input, inputDigest: inputDigest(input) });
    };
    return recover(m, {}, { beforeStep });
  },
};

function on(setting: Setting): ReturnType<typeof storiesOn> {
  return storiesOn((root) => new Machine(root, setting), { ...events, ...recoveries });
}

const isOver = stating(
  'has nothing to do',
  all(succeeds, touchesNothing, recordsNothing, ({ machine: { record } }) =>
    expect(record && [true, false].flatMap((isBack) => recoverySteps(record, { isBack }))).toEqual(
      [],
    ),
  ),
);
const rollsBack = all(records({ lastEnded: { result: 'rolled-back' } }), holds('source', 9n));
const soaks = records({ migration: { phase: 'soak' } });

const stories = on({});

stories('a recovery ends what is in transition [OPS-5]', {
  recover: refuses('record.missing'),
  'at stop, recover': refuses('recovery.needs-standalone', 'stop'),
  'at copy, recover': soaks,
  'at swap, recover': soaks,
  'at copy, recover --rollback': rollsBack,
  'at copy, rollback, recover --rollback': rollsBack,
  'at copy, rollback, at ended, recover --rollback': isOver,
  'at copy, a workflow takes over during recover': [fails('record.superseded'), touchesNothing],
  'at copy, source loses an entry, recover': fails('recovery.stopped', '"--accept source-behind"'),
  'at copy, source loses an entry, recover --accept source-behind': [soaks, holds('target', 8n)],
  'at soak, recover --rollback': refuses('recovery.needs-standalone', 'rollback-stop'),
  'at soak, recover --rollback --standalone': rollsBack,
  'at soak, target is written, source takes no writes, recover --rollback --standalone': [
    fails('recovery.stopped', 'the node runs on the target again'),
    ({ machine }) => expect(machine.record?.migration?.phase).toBe('soak'),
  ],
  'at soak, finalize begins, recover --rollback': refuses('migration.illegal-action', 'finalize'),
  'at soak, finalize, recover': isOver,
  'at soak, finalize, recover --rollback': refuses('migration.illegal-action', 'm1 has ended'),
});

const isLeftAlone = stating('leaves the node alone', all(succeeds, touchesNothing, recordsNothing));

on({ policy: { rescueAfterSeconds: 60 } })('a rescue yields to an operator [AVAIL-6] [AVAIL-7]', {
  rescue: isLeftAlone,
  'at soak, rescue': isLeftAlone,
  'at fence, rescue': rollsBack,
  'at fence, a rescue that is held': isLeftAlone,
  'at fence, node runs, a rescue after a final failure': isLeftAlone,
  'at start, a rescue after unreadable files': refuses('start.not-repeated'),
  'at start, the agent looks during recover': soaks,
  'at start, the agent looks during its own rescue': soaks,
  'at start': stating(
    'repeats an unexpected error, unless the last failure was final',
    async ({ machine }) => {
      const attempt = { replica, thrown: new Error('no memory') };
      const after = (previous: typeof final | null) =>
        failedAttempt(machine.context, { ...attempt, previous });
      expect([await after(null), await after(final)]).toEqual(
        [true, false].map((isRepeated) => ({ reason: 'no memory', isRepeated })),
      );
    },
  ),
});

const namesApprover = stating('journals who approved', async ({ machine: { files, store } }) =>
  expect(await readJournal(files, store.directory.journal)).toContainEqual(
    expect.objectContaining({ phase: 'swap', decision: expect.objectContaining({ by: 'ann' }) }),
  ),
);

on({ policy: { approval: 'manual' } })('a recovery cuts over only what is approved [OPS-3]', {
  'at copy, recover': fails('recovery.needs-approval'),
  'at copy, recover --approve another': refuses('proof.stale', 'none yet'),
  'at swap, recover': refuses('recovery.needs-approval'),
  'at swap, recover --approve another': refuses('proof.stale'),
  'at swap, recover --approve': [soaks, namesApprover],
  'at swap, approve, at soak, target is written, rollback, at swap, recover': records({
    lastEnded: { result: 'rolled-back' },
  }),
});

test.for([
  ['stop', 'roll-back', 'roll-back'],
  ['fence', 'roll-back', 'roll-back'],
  ['copy', 'roll-back', null],
  ['swap', 'roll-back', null],
  ['repoint', 'finish', null],
  ['start', 'finish', 'finish'],
  ['probe', null, 'finish'],
  ['soak', null, null],
  ['finalize', null, null],
  ['rollback-stop', 'finish', null],
  ['start-back', 'finish', 'finish'],
] as const)('the rescue at %s is %s, or %s if the node runs [AVAIL-6]', ([phase, ...rescues]) => {
  const position = { phase, direction: 'forward' } as const;
  expect([false, true].map((isRunning) => rescueOf(position, isRunning))).toEqual(rescues);
});

test('no live migration is rescued [AVAIL-6]', () => {
  const live = { direction: 'forward', mode: 'live' } as const;
  expect(phaseNames.filter((phase) => rescueOf({ phase, ...live }, false))).toEqual([]);
});
