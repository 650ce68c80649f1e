/**
 * The workflows of 30e71aa (1), ed9a809 (2), 6556c2c (3), dda4e0a (4) and c980ecb (5) wrote these
 * states in the simulator, each with the action that it then chose. They hold one for each action
 * and stage that was reached.
 */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { expect, test } from 'vitest';

import { presentClusterState } from '../../workflows/cluster/earlier-state.ts';
import { clusterInvariants } from '../../workflows/cluster/invariants.ts';
import { nextAction as nextOfCluster } from '../../workflows/cluster/next-action.ts';
import { presentFleetState } from '../../workflows/fleet/earlier-state.ts';
import { fleetInvariants } from '../../workflows/fleet/invariants.ts';
import { nextAction as nextOfFleet } from '../../workflows/fleet/next-action.ts';
import { unpackFleet } from '../../workflows/fleet/state.ts';
import { presentReplicaState } from '../../workflows/replica/earlier-state.ts';
import { replicaInvariants } from '../../workflows/replica/invariants.ts';
import { nextAction as nextOfReplica } from '../../workflows/replica/next-action.ts';
import { brokenInvariants, type Invariants } from '../../workflows/shared/invariants.ts';

interface Written {
  readonly kind: string;
  readonly nowMs: number;
  readonly state: never;
  readonly action: object;
}

function writtenAs(version: number): Written[] {
  const bytes = gunzipSync(readFileSync(`test/golden/workflows/state-${version}.jsonl.gz`));
  const lines = bytes.toString().trim().split('\n');
  return lines.map((line) => JSON.parse(line) as Written);
}

/** These have no `ruleSets` yet. */
const written = [1, 2].flatMap(writtenAs);

function expectSameDecisions<State extends { readonly ruleSets: object }>(
  kind: string,
  given: {
    readonly convert: (state: never, nowMs: number) => State;
    readonly decide: (state: State, nowMs: number) => object;
    readonly invariants: Invariants<State>;
  },
): void {
  const rows = [...written, ...[3, 4, 5].flatMap(writtenAs)].filter((row) => row.kind === kind);
  expect(rows.length).toBeGreaterThan(10);
  for (const { state, nowMs, action } of rows) {
    const converted = given.convert(state, nowMs);
    // As while that release's history is replayed.
    const own = Reflect.get(state, 'ruleSets') as object | undefined;
    const isUnattended = Reflect.get(state, 'isUnattended') === true;
    const absent = { '0.13.0': false, '0.14.0': false, '0.15.0': false };
    const later = { '0.12.0': isUnattended, ...absent, ...own };
    const present = { ...converted, ruleSets: { '0.6.0': true, ...converted.ruleSets, ...later } };
    expect(present).toMatchObject({ version: kind === 'replica' ? 2 : 3 });
    expect(brokenInvariants(given.invariants, present)).toEqual([]);
    // As in the file, where an infinite time is null.
    // The remedies have advised a selective resume since 0.14.0.
    const text = JSON.stringify(given.decide(present, nowMs));
    const decided = present.ruleSets['0.14.0'] ? text : text.replaceAll(' --lift none', '');
    expect(JSON.parse(decided)).toEqual(action);
  }
}

test('a cluster decides as the release that wrote its state', () => {
  const [convert, decide] = [presentClusterState, nextOfCluster];
  expectSameDecisions('cluster', { convert, decide, invariants: clusterInvariants });
});

test('a cluster loses no field of 0.12.0, and confuses none', () => {
  // Every field of its state that the conversion does not read, with its place today.
  const ofState = {
    '': 'news waiting window transfer log orders operationIds signed',
    stages: 'lifecycle direction preflight',
    controls:
      'paused heldBy pauses bytesPerSecond isThrottledAlone approvedBy site amendment abandon',
    checks: 'group refusals order voters firstVoters unsealed',
    finalizing: 'mayBeUnhealthy finalizeRefusal>refusal',
    departed: 'departures>search replaced dropsDeletedFor',
    earlyEnd:
      'isTouched blocked>obstacle isSkipped>isSkippedInFleet giveUpAfterMs>notBeforeMs gaveUp>reason',
    takeover: 'recalled>answer earlier>decisions isVerified refusal>conflict',
    rescues: 'rescues>retries',
    fleet: 'needsSlot isAmended',
    notices: 'notified>events told>problem',
  };
  const ofMember = {
    '': 'stage step reason attempt migrationId report foreign movedAs back',
    checked: 'mode size standing',
    record: 'isRecorded>namesMigration lastSeen wasReverted isFoundSettled',
    details: 'alarms outage pausedSeq restartedSeq',
    ordered: 'isPaused mayBePaused isOrderedBack>isBack granted final',
    failure: 'isHandled wantsRetry resumedFailureMs>resumedMs',
    turn: 'turn>is cancelledMs',
    removal: 'isLeftOut>isSkippedByOperator givenUp>givenUpAsGone isRebuilt',
  };
  const moves = (parts: Record<string, string>) =>
    Object.entries(parts).flatMap(([part, fields]) =>
      fields.split(' ').map((field) => {
        const [from = '', to = from] = field.split('>');
        return { from, path: part === '' ? to : `${part}.${to}` };
      }),
    );
  const named = (parts: Record<string, string>) =>
    Object.fromEntries(moves(parts).map(({ from }) => [from, from]));
  const last: object = written.findLast(({ kind }) => kind === 'cluster')?.state ?? {};
  const members = [{ ...named(ofMember), contact: { isRecalled: true, tries: 2 } }];
  const keeping = { stage: 'recalling', version: 7 };
  const state = presentClusterState({ ...last, ...named(ofState), members, keeping } as never);
  for (const { from, path } of moves(ofState)) expect(state).toHaveProperty(path, from);
  for (const { from, path } of moves(ofMember)) expect(state.members[0]).toHaveProperty(path, from);
  expect(state.storing).toEqual({ stage: 'reading', version: 7 });
  expect(state.members[0]?.contact).toMatchObject({ awaitsOutcome: true, tries: 2 });
});

test('a fleet decides as the release that wrote its state', () => {
  const convert = (state: never, nowMs: number) => unpackFleet(presentFleetState(state), nowMs);
  expectSameDecisions('fleet', { convert, decide: nextOfFleet, invariants: fleetInvariants });
});

test('a fleet keeps the sets of rules that it has handed over', () => {
  const fleets = written.filter(({ kind }) => kind === 'fleet');
  const sets = fleets.map(({ state }) => presentFleetState(state).ruleSets);
  expect(sets[0]).toMatchObject({ '0.10.0': true, '0.12.0': false });
  expect(sets.at(-1)).toMatchObject({ '0.10.0': true, '0.12.0': true });
});

test('a migration decides as the release that wrote its state', () => {
  const [convert, decide] = [presentReplicaState, nextOfReplica];
  expectSameDecisions('replica', { convert, decide, invariants: replicaInvariants });
});
