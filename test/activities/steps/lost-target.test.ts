import { rm } from 'node:fs/promises';

import { describe, expect, it } from 'vitest';

import { appendOf, voteA, voteB } from '../../../storage/testing/conformance-env.ts';
import { familyPairs, firstWrites, laterWrite, TwoDisks } from './two-disks.ts';
import { pairwise } from '../../setup/pairwise.ts';

describe.each(familyPairs)('a stopped replica that has moved from $from to $to', (pair) => {
  const inTurn = pairwise(familyPairs, pair);

  inTurn(
    'whose target is not mounted is not stopped, and rolls back once it is [CUT-13]',
    async () => {
      const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
      const state = await disks.stateAt(disks.target);
      const mount = await disks.unmount('new');
      await disks.decide('rollback');
      const { message, details } = await disks.runToWait();
      expect(details['choices']).toBe('target-lost');
      expect(message).toContain(disks.path('new'));
      expect(message).not.toContain('.quorumshift-');
      expect((await disks.record()).migration?.phase).toBe('rollback-stop');
      expect(await disks.names('new')).toEqual([]);
      await mount();
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  inTurn(
    'whose target was wiped and begun anew shows both states, and returns on request [CUT-12]',
    async () => {
      const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
      const proven = await disks.stateAt(disks.parked('source'));
      await disks.unmount('new');
      await disks.write(disks.target, [appendOf(0n, 1, 1n), { meta: { term: 1n } }], 'create');
      await disks.decide('rollback');
      const { message, details } = await disks.runToWait();
      expect(details['choices']).toBe('target-lost target-behind');
      expect(message).toMatch(/source holds entries 1\.\.9 .*target holds entries 1\.\.1 /);
      await disks.decide('target-lost');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(proven);
      expect(await disks.stateAt(disks.parked('target'))).toMatchObject({ lastIndex: 1n });
    },
  );

  inTurn(
    'whose target was restored from before the cutover waits, though it equals the proof [CUT-12]',
    async () => {
      const disks = await TwoDisks.create(pair);
      await disks.runTo('swap');
      const restore = await disks.backUp('new');
      await disks.runTo('soak');
      await disks.write(disks.target, [laterWrite]);
      await restore();
      await disks.decide('rollback');
      expect((await disks.runToWait()).message).toContain('has lost its stamp');
    },
  );

  inTurn(
    'whose target has a shorter log waits, and copies it back on request [CUT-12]',
    async () => {
      const disks = await TwoDisks.soaking(pair);
      await disks.rewriteTarget([{ ...appendOf(0n, 6, 2n), meta: { term: 2n, votedFor: voteA } }]);
      const state = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      expect((await disks.runToWait()).message).toContain('it ends at index 6, but ended at 9');
      await disks.decide('target-behind');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  inTurn('is not finalized on a target that was wiped and begun anew [CUT-11]', async () => {
    const disks = await TwoDisks.soaking({ ...pair, deleteSource: true });
    const proven = await disks.stateAt(disks.parked('source'));
    await disks.unmount('new');
    await disks.write(disks.target, firstWrites.slice(0, 1), 'create');
    expect((await disks.runToWait()).code).toBe('migration.needs-choice');
    expect((await disks.record()).migration?.phase).toBe('soak');
    expect(await disks.stateAt(disks.parked('source'))).toEqual(proven);
  });
});

describe('a stopped replica whose target', () => {
  const [, , pair] = familyPairs;

  it.each([
    { has: 'a lower term', term: 1n, votedFor: voteA, says: 'its term is 1, but was 2' },
    { has: 'another vote', term: 2n, votedFor: voteB, says: 'its vote in term 2 is no longer' },
    { has: 'lost its vote', term: 2n, votedFor: null, says: 'its vote in term 2 is no longer' },
  ])('has $has waits for an operator [CUT-12]', async ({ term, votedFor, says }) => {
    const disks = await TwoDisks.soaking(pair);
    await disks.rewriteTarget([{ ...appendOf(0n, 12, 1n), meta: { term, votedFor } }]);
    await disks.decide('rollback');
    expect((await disks.runToWait()).message).toContain(says);
  });

  it('was truncated by a new leader is copied back without a question [CUT-12]', async () => {
    const disks = await TwoDisks.soaking(pair);
    const truncation = { truncate: { lastKept: 6n }, meta: { term: 3n } };
    await disks.write(disks.target, [truncation, appendOf(6n, 1, 3n)]);
    await disks.decide('rollback');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toMatchObject({ lastIndex: 7n });
  });

  it('is mounted again after its loss was accepted loses nothing [CUT-13]', async () => {
    const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
    const state = await disks.stateAt(disks.target);
    const mount = await disks.unmount('new');
    await disks.decide('rollback');
    await disks.runToWait();
    await disks.decide('target-lost');
    await disks.runTo('rollback-digest');
    await mount();
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it('goes missing during the copy returns to its source, and says what it has left [CUT-13]', async () => {
    const disks = await TwoDisks.create(pair);
    const state = await disks.stateAt(disks.source);
    await disks.runTo('publish');
    await disks.unmount('new');
    expect((await disks.runToWait()).code).toBe('location.missing');
    await disks.decide('rollback');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
    expect(await disks.names('new')).toEqual([]);
    expect(JSON.stringify(await disks.journal())).not.toContain('discarded');
    expect((await disks.record()).lastEnded?.leftAside).toMatchObject([{ tag: 'm1-target' }]);
  });

  it('has lost a file since its validation is not cut over to, and rolls back [CUT-12]', async () => {
    const disks = await TwoDisks.create(pair);
    const state = await disks.stateAt(disks.source);
    await disks.runTo('swap');
    await disks.loseOneFile(disks.parked('target'));
    expect((await disks.runToWait()).code).toBe('target.damaged');
    await disks.decide('rollback');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it('has lost entries is not started again by a cancelled rollback [CUT-12]', async () => {
    const disks = await TwoDisks.soaking(pair);
    await disks.decide('rollback');
    await disks.runTo('rollback-digest');
    await disks.loseOneFile(disks.parked('target'));
    await disks.decide('forward');
    await disks.runToWait();
    expect((await disks.record()).migration?.phase).toBe('admit');
  });

  it.each(['validate', 'digest-again', 'swap'] as const)(
    'is lost before %s of the copy back ends on the complete copy [CUT-11]',
    async (phase) => {
      const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
      const state = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      await disks.runTo(phase);
      await disks.unmount('new');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  it('loses a file before it is copied back is not copied without a choice [CUT-12]', async () => {
    const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
    const proven = await disks.stateAt(disks.parked('source'));
    await disks.decide('rollback');
    await disks.runTo('copy');
    await disks.loseOneFile(disks.parked('target'));
    expect((await disks.runToWait()).message).toContain('accept c1/m1 target-lost');
    await disks.decide('target-lost');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(proven);
  });

  it('is not mounted waits also in a migration without markers, as a release began it [CUT-13]', async () => {
    const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
    const state = await disks.stateAt(disks.target);
    await disks.asIfBegunByRelease();
    const mount = await disks.unmount('new');
    await disks.decide('rollback');
    expect((await disks.runToWait()).details['choices']).toBe('target-lost');
    await mount();
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it('loses its vote between its admission and the start is not started [CUT-12]', async () => {
    const disks = await TwoDisks.create(pair);
    await disks.runTo('start');
    await rm(`${disks.path('new')}/b/raft_meta`, { recursive: true });
    expect((await disks.runToWait()).code).toBe('target.damaged');
  });

  it('was accepted without its stamp is not finalized after a later loss [CUT-12]', async () => {
    const disks = await TwoDisks.soaking({ ...pair, deleteSource: true });
    const stamp = `${disks.path('new')}/b/log/quorumshift-generation.json`;
    await rm(stamp);
    await disks.decide('rollback');
    await disks.runToWait();
    await disks.decide('forward');
    await disks.runToWait();
    await disks.decide('target-behind');
    await disks.runTo('soak');
    await rm(stamp);
    expect((await disks.runToWait()).details['choices']).toBe('target-behind');
  });

  it('keeps its vote in a shared store is not finalized while that is not mounted [CUT-13]', async () => {
    const other = (data: string) => ({
      target: { meta: `local-merged://${data}/third/merged`, groupId: 'g_0' },
    });
    const disks = await TwoDisks.soaking({ ...pair, other, deleteSource: true });
    const mount = await disks.unmount('third');
    expect((await disks.runToWait()).message).toContain(disks.path('third'));
    await mount();
    await disks.runTo('ended');
    expect((await disks.names('third')).filter((name) => name.endsWith('-location'))).toEqual([]);
  });
});
