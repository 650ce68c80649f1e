/**
 * The handover of real runs of 0.16.0. `statuses.json` has what that release showed of each run
 * when its history was recorded.
 */
import { readdirSync, readFileSync } from 'node:fs';

import { describe, expect, test } from 'vitest';

import { previousTaskQueue } from '../../core/ids.ts';
import {
  earlierDecision,
  idsOf,
  isByPerson,
  isHold,
  type PlainHold,
} from '../../core/decisions/decision.ts';
import { without } from '../../core/without.ts';
import { checkpointSchema, type Checkpoint } from '../../schemas/checkpoint/checkpoint.ts';
import { earlierRun, type EarlierRun } from '../../worker/control/handover/earlier-run.ts';
import { successorOf } from '../../worker/control/handover/successor.ts';
import type { Operation } from '../../workflows/messages.ts';
import { and, eventsOf, namesOf, whole } from './earlier-runs.ts';

interface Shown {
  readonly holds: readonly PlainHold[];
  readonly waiting: string | null;
  readonly requested: 'rollback' | 'finalize' | null;
}

const folder = 'test/histories/d4cdd9c';
const statuses = JSON.parse(readFileSync(`${folder}/statuses.json`, 'utf8')) as Record<
  string,
  Shown
>;
const open = readdirSync(folder).flatMap((file) => /^(open-.*)\.json\.gz$/.exec(file)?.[1] ?? []);

function handedOver(run: EarlierRun): Checkpoint {
  const successor = successorOf(run, { taskQueue: previousTaskQueue }, 0);
  if (successor.is !== 'request') throw new Error(JSON.stringify(successor));
  return checkpointSchema.parse(successor.request);
}

const recorded = (name: string): EarlierRun => whole(`d4cdd9c/${name}`);

/** The run just after a continue-as-new, when only its state holds its decisions. */
function justContinued(name: string): EarlierRun {
  return earlierRun(name, eventsOf(`d4cdd9c/${name}`).slice(0, 2));
}

function withState(name: string, change: (state: Record<string, unknown>) => object): EarlierRun {
  const run = justContinued(name);
  const { state } = run.argument as { state: Record<string, unknown> };
  return { ...run, argument: { state: change(state) } };
}

test.each(open)('the handover of %s from 0.16.0 leaves its checks on [OPS-24]', (name) => {
  const checkpoint = handedOver(recorded(name));
  expect(checkpoint).not.toMatchObject({ site: { warnsOnly: true } });
  expect(checkpoint).not.toMatchObject({ start: { hasStore: false } });
});

test.each(Object.entries(statuses).filter(([, { holds }]) => holds.some(isByPerson)))(
  'the handover of %s keeps its holds, with the ids that 0.16.0 printed [OPS-16]',
  (name, { holds }) => {
    const checkpoint = handedOver(recorded(name));
    const kept = 'decisions' in checkpoint ? checkpoint.decisions.filter(isHold) : [];
    const printed = holds.map((hold) => earlierDecision(hold.kind, '', hold));
    expect(idsOf(kept)).toEqual(idsOf(printed));
  },
);

describe.each(Object.keys(statuses).filter((name) => name.startsWith('open-continued-')))(
  'the state of %s [OPS-24]',
  (name) => {
    test('the handover reads holds, a requested finalize and a failed step from a continued run’s state', () => {
      const { holds, requested, waiting } = statuses[name] as Shown;
      const checkpoint = handedOver(justContinued(name));
      const kept = 'decisions' in checkpoint ? checkpoint.decisions : [];
      const printed = holds.map((hold) => earlierDecision(hold.kind, '', hold));
      expect(idsOf(kept.filter(isByPerson)).toSorted()).toEqual(
        idsOf(printed.filter(isByPerson)).toSorted(),
      );
      if (checkpoint.kind !== 'migration') return;
      expect(namesOf(checkpoint).includes('complete')).toBe(requested === 'finalize');
      expect(checkpoint.progress.failure !== undefined).toBe(waiting === 'failed');
    });
  },
);

describe('a run of 0.16.0 [OPS-24]', () => {
  const single = 'open-continued-replica-single-abandon-n2';
  const asked = { by: 'ann', reason: 'a doubt' };

  test('the handover keeps a rollback and an abandon that have not reached the machine', () => {
    const steered = recorded('open-steered-replica-single-abandon-n2');
    expect(namesOf(handedOver(steered))).toEqual(['rollback', 'abandon']);
    const decided = { rollback: asked, abandon: asked };
    const { inbox } = handedOver(withState(single, (state) => ({ ...state, decided })));
    expect(inbox).toMatchObject([
      { name: 'rollback', given: asked },
      { name: 'abandon', given: asked },
    ]);
  });

  test.each([
    [{ isAutomatic: true }, []],
    [{ isOfWave: true }, [{ by: 'ann', only: ['n2'], isOfWave: true }]],
    [{ isAutomatic: true, isRequested: true }, [{ by: 'ann', only: ['n2'] }]],
    [{}, [{ by: 'ann', only: ['n2'] }]],
  ])('the handover turns the finalize %j into the requests %j', (how, requests) => {
    const final = { by: 'ann', sentMs: null, ...how };
    const members = [
      { spec: { member: 'n2' }, stage: 'soaking', reason: null, ordered: { final } },
    ];
    const run = withState('open-continued-cluster-held-wave', (state) => ({ ...state, members }));
    const finalizes = handedOver(run).inbox.filter(({ name }) => name === 'complete');
    const said = finalizes.map(({ given }) => without(given as Operation, ['operationId', 'atMs']));
    expect(said).toEqual(requests);
  });

  test('the handover from 0.16.0 keeps the failures and the held leader that came from 0.15.0', () => {
    const run = recorded('open-cluster-unapproved');
    const earlier = { requests: [], failed: { n2: 'its probe failed' }, heldLeader: 'n3' };
    const argument = { ...(run.argument as object), handedOver: earlier };
    expect(handedOver({ ...run, argument })).toMatchObject(without(earlier, ['requests']));
  });

  test.each<[string, EarlierRun]>([
    ['a state without its controls', withState(single, (state) => without(state, ['controls']))],
    ['a state of an unknown version', withState(single, (state) => ({ ...state, version: 4 }))],
    [
      'a fleet without its waves',
      withState('open-continued-fleet-stopped', (state) => without(state, ['waves'])),
    ],
    [
      'a cluster without its controls',
      withState('open-continued-cluster-paused', (state) => without(state, ['controls'])),
    ],
    [
      'a lock without its holders',
      withState('open-continued-group-locked', (state) => without(state, ['holders'])),
    ],
    ['a request without its author', and(justContinued(single), { kind: 'update', name: 'pause' })],
    [
      'a later checkpoint',
      {
        ...justContinued(single),
        argument: { ...handedOver(justContinued(single)), checkpoint: 2 },
      },
    ],
  ])('the handover leaves a run untouched if it finds %s', (_what, run) => {
    expect(successorOf(run, { taskQueue: previousTaskQueue }, 0).is).toBe('stranded');
  });
});
