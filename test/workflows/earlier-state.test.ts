/**
 * The workflows of 30e71aa wrote these states in the simulator, each with the action that it then
 * chose. They hold one state for each combination of action and stage that was reached.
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

const written = gunzipSync(readFileSync('test/golden/workflows/state-1.jsonl.gz'))
  .toString()
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Written);

function expectSameDecisions<State>(
  kind: string,
  given: {
    readonly convert: (state: never, nowMs: number) => State;
    readonly decide: (state: State, nowMs: number) => object;
    readonly invariants: Invariants<State>;
  },
): void {
  const rows = written.filter((row) => row.kind === kind);
  expect(rows.length).toBeGreaterThan(10);
  for (const { state, nowMs, action } of rows) {
    const present = given.convert(state, nowMs);
    expect(present).toMatchObject({ version: 2 });
    expect(brokenInvariants(given.invariants, present)).toEqual([]);
    // As in the file, where an infinite time is null.
    const decided = JSON.stringify(given.decide(present, nowMs));
    expect(JSON.parse(decided)).toEqual(action);
  }
}

test('a cluster decides as the release that wrote its state', () => {
  const [convert, decide] = [presentClusterState, nextOfCluster];
  expectSameDecisions('cluster', { convert, decide, invariants: clusterInvariants });
});

test('a fleet decides as the release that wrote its state', () => {
  const convert = (state: never, nowMs: number) => unpackFleet(presentFleetState(state), nowMs);
  expectSameDecisions('fleet', { convert, decide: nextOfFleet, invariants: fleetInvariants });
});

test('a migration decides as the release that wrote its state', () => {
  const [convert, decide] = [presentReplicaState, nextOfReplica];
  expectSameDecisions('replica', { convert, decide, invariants: replicaInvariants });
});
