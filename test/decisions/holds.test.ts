/**
 * Which resumes a paused migration, cluster or fleet accepts. A resume may let a node be stopped.
 */
import { describe, expect, test } from 'vitest';

import { decisionOf } from '../../core/decisions/decision.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { fleetRequests } from '../../workflows/fleet/requests.ts';
import type { Lifting } from '../../workflows/messages.ts';
import { replicaRequests } from '../../workflows/replica/requests.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { fleet } from '../workflows/fleet-rows.ts';
import { cluster, migration, nowMs } from '../workflows/situations.ts';

const ofAnn = { by: 'ann', reason: 'a repair', atMs: nowMs, operationId: '1' };
const ofBob = { by: 'bob', operationId: '2' };

const subjects: Record<string, string> = {
  migration: 'replica/kv/n1',
  cluster: 'cluster/kv',
  fleet: 'fleet/f',
};

/** Returns the check of a resume, in a run that Ann has paused or not. */
const runs: Record<string, (isPaused: boolean) => (form: Lifting) => unknown> = {
  migration: (isPaused) => {
    const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
    if (isPaused) replicaRequests.pause.apply(state, ofAnn);
    return (form) => replicaRequests.resume.check?.(state, { ...ofBob, ...form });
  },
  cluster: (isPaused) => {
    const state = cluster();
    if (isPaused) clusterRequests.pause.apply(state, ofAnn);
    return (form) => clusterRequests.resume.check?.(state, { ...ofBob, ...form });
  },
  fleet: (isPaused) => {
    const state = fleet({}, () => {});
    if (isPaused) fleetRequests.pause.apply(state, ofAnn);
    return (form) => fleetRequests.resume.check?.(state, { ...ofBob, ...form });
  },
};

describe.each(Object.entries(runs))('a %s [OPS-16]', (name, checkOf) => {
  const hers = decisionOf('paused', subjects[name] ?? '', ofAnn).id;

  test.each([[[]], [['0123abcd']]])('a paused run refuses a resume that lifts only %j', (lift) => {
    expect(() => checkOf(true)({ lift })).toThrow(/ann paused it/);
  });

  test('a resume that names a pause is accepted while the pause stands, and refused after it was lifted', () => {
    expect(() => checkOf(true)({ lift: [hers] })).not.toThrow();
    expect(() => checkOf(false)({ lift: [hers] })).toThrow('lifted already');
    expect(() => checkOf(false)({ lift: [] })).not.toThrow();
  });
});
