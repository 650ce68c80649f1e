import { describe, expect, test, vi } from 'vitest';

import { recallRun } from '../../control/runs/recall-run.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { decisionOf } from '../../core/decisions/decision.ts';
import { StoreRefill, type RefillSource } from '../../worker/control/refill-store.ts';
import { withStore } from '../control/open-store.ts';

const run = { subject: 'cluster/kv', id: 'r1' };
const back = decisionOf('rolled-back', 'replica/kv/n2', { operationId: 'o1', by: 'ann' });

/** A Temporal in which a cluster knows a rollback, and a member stores nothing. */
function temporal() {
  const world = { asked: [] as string[], sinceMs: [] as number[], silent: '', isDown: false };
  const source: RefillSource = {
    async openSince(sinceMs) {
      if (world.isDown) throw new Error('Temporal is down');
      world.sinceMs.push(sinceMs);
      return [run.subject, 'replica/kv/n1'].map((id) => ({ workflowId: id, runId: id }));
    },
    async lastWrite({ workflowId }) {
      world.asked.push(workflowId);
      if (workflowId === world.silent) throw new Error('no answer');
      return workflowId === run.subject
        ? { ...run, version: 7, run: null, decisions: [back] }
        : null;
    },
  };
  return Object.assign(world, { source });
}

const restore = (store: ControlStore) =>
  store.copies.restore({ file: null, by: 'bob', reason: '' });

const guarded = (refill: StoreRefill, store: ControlStore) =>
  refill.guarding({ recallRun: (request) => recallRun(store, request) }).recallRun;

describe('the refill of a restored store [OPS-16]', () => {
  test('a store that was never restored asks no workflow', () =>
    withStore(async (store) => {
      const world = temporal();
      const refill = new StoreRefill(store, world.source);
      expect(await refill.round()).toEqual([]);
      expect((await guarded(refill, store)(run)).decisions).toEqual([]);
      expect(world.asked).toEqual([]);
    }));

  test('each restore is refilled once, even if the store worker restarts', () =>
    withStore(async (store) => {
      const world = temporal();
      const round = () => new StoreRefill(store, world.source).round();
      await restore(store);
      expect([await round(), await round()]).toEqual([[], []]);
      expect(await recallRun(store, run)).toMatchObject({ version: 7, decisions: [back] });
      expect(world.asked).toHaveLength(2);
      await restore(store);
      await round();
      expect(world.asked).toHaveLength(4);
    }));

  test('a workflow that does not answer is named, and only that one is asked again', () =>
    withStore(async (store) => {
      const world = temporal();
      const refill = new StoreRefill(store, world.source);
      await restore(store);
      world.silent = run.subject;
      expect(await refill.round()).toEqual(['cluster/kv: no answer']);
      expect((await guarded(refill, store)(run)).decisions).toEqual([]);
      world.silent = '';
      expect(await refill.round()).toEqual([]);
      expect((await recallRun(store, run)).decisions).toEqual([back]);
      expect(world.asked.filter((id) => id !== run.subject)).toHaveLength(1);
    }));

  test('a workflow whose run the store has refused is asked again', () =>
    withStore(async (store) => {
      const world = temporal();
      const versions = [NaN, 7];
      const lastWrite = async () => ({
        ...run,
        version: versions.shift() ?? 7,
        run: null,
        decisions: [],
      });
      const openSince = async (ms: number) => (await world.source.openSince(ms)).slice(0, 1);
      const refill = new StoreRefill(store, { openSince, lastWrite });
      await restore(store);
      expect(await refill.round()).toHaveLength(1);
      expect(await refill.round()).toEqual([]);
      expect((await recallRun(store, run)).version).toBe(7);
    }));

  test('a new workflow reads its run only after a round, and a hold check does not wait', () =>
    withStore(async (store) => {
      const world = temporal();
      const recall = guarded(new StoreRefill(store, world.source), store);
      await restore(store);
      world.isDown = true;
      await expect(recall(run)).rejects.toThrow('Temporal is down');
      expect((await recall({ ...run, onlyHolds: true })).decisions).toEqual([]);
      expect((await recall({ ...run, withDetails: true })).decisions).toEqual([]);
      world.isDown = false;
      expect((await recall(run)).decisions).toEqual([back]);
    }));

  test('after two restores in a row, the search begins before the first backup', () =>
    withStore(async (store) => {
      const world = temporal();
      const line = { id: 'a', by: 'ann', action: 'start', reason: '', digests: [] };
      const { at } = await store.audit.append({ ...line, subject: run.subject });
      await restore(store);
      await restore(store);
      await new StoreRefill(store, world.source).round();
      expect(world.sinceMs).toEqual([Date.parse(at) - 5 * 60_000]);
    }));

  test('the store worker logs why a refill is incomplete, and stops at its signal', () =>
    withStore(async (store) => {
      const [world, log, stopped] = [
        temporal(),
        vi.fn<(text: string) => void>(),
        new AbortController(),
      ];
      await restore(store);
      world.isDown = true;
      const running = new StoreRefill(store, world.source).keepRefilling(log, stopped.signal);
      await expect
        .poll(() => log.mock.calls[0]?.[0])
        .toMatch(/may lack decisions.*Temporal is down/);
      stopped.abort();
      await running;
    }));
});
