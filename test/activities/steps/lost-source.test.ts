import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';

import { describe, expect, it } from 'vitest';

import { familyPairs, laterWrite, TwoDisks } from './two-disks.ts';
import { pairwise } from '../../setup/pairwise.ts';

const rolledBack = { migration: null, lastEnded: { result: 'rolled-back' } };

describe.each(familyPairs)('a stopped replica on its way from $from to $to', (pair) => {
  const inTurn = pairwise(familyPairs, pair);

  inTurn(
    'whose parked source has lost a file rolls back to a copy of the target [CUT-11]',
    async () => {
      const disks = await TwoDisks.soaking(pair);
      const state = await disks.stateAt(disks.target);
      await disks.loseOneFile(disks.parked('source'));
      await disks.decide('rollback');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
      expect(await disks.record()).toMatchObject(rolledBack);
    },
  );

  inTurn(
    'whose source has lost a file before the cutover rolls back to a copy of the target [CUT-11]',
    async () => {
      const disks = await TwoDisks.create(pair);
      const state = await disks.stateAt(disks.source);
      await disks.runTo('swap');
      await disks.loseOneFile(disks.parked('source'));
      await disks.decide('rollback');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  inTurn(
    'whose source’s disk is gone keeps running, and is copied back on the operator’s word [CUT-13]',
    async () => {
      const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
      const state = await disks.stateAt(disks.target);
      await disks.unmount('old');
      await disks.decide('rollback');
      const { code, message, details } = await disks.runToWait();
      expect([code, details['choices']]).toEqual(['migration.needs-choice', 'source-lost']);
      expect(message).toContain(disks.path('old'));
      expect((await disks.record()).migration?.phase).toBe('rollback-stop');
      expect(await disks.names('old')).toEqual([]);
      await disks.decide('source-lost');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
      expect(await disks.journal()).toContainEqual(
        expect.objectContaining({
          event: 'decide-accept',
          by: 'operator',
          accepted: 'source-lost',
        }),
      );
    },
  );

  inTurn('keeps its target until it has passed the probe on the source [CUT-11]', async () => {
    const disks = await TwoDisks.soaking(pair);
    const state = await disks.stateAt(disks.target);
    await disks.decide('rollback');
    await disks.runTo('probe-back');
    expect(await disks.stateAt(disks.parked('target'))).toEqual(state);
    await disks.runTo('ended');
    expect((await disks.names('new')).filter((name) => name.includes('.quorumshift-'))).toEqual([]);
  });

  inTurn(
    'is not finalized while the source’s disk is missing, unless that is accepted [CUT-13]',
    async () => {
      const disks = await TwoDisks.soaking({ ...pair, deleteSource: true });
      await disks.unmount('old');
      expect((await disks.runToWait()).details['choices']).toBe('source-lost');
      expect((await disks.record()).migration?.phase).toBe('soak');
      await disks.decide('source-lost');
      await disks.runTo('ended');
      expect(await disks.names('old')).toEqual([]);
      expect((await disks.journal()).at(-1)).toMatchObject({ info: { source: 'not found' } });
    },
  );
});

describe('a stopped replica whose source', () => {
  const [pair] = familyPairs;

  it('is mounted again rolls back with no loss accepted [CUT-13]', async () => {
    const disks = await TwoDisks.soaking(pair);
    const state = await disks.stateAt(disks.target);
    const mount = await disks.unmount('old');
    await disks.decide('rollback');
    await disks.runToWait();
    await mount();
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it.each(['rollback-stop', 'rollback-digest', 'validate'] as const)(
    'goes missing before %s may stay on the target [CUT-13]',
    async (phase) => {
      const disks = await TwoDisks.soaking({ ...pair, hasWritten: true });
      const state = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      await disks.runTo(phase);
      await disks.unmount('old');
      expect((await disks.runToWait()).details['choices']).toBe('source-lost');
      await disks.decide('forward');
      await disks.runTo('soak');
      expect(await disks.stateAt(disks.target)).toEqual(state);
      expect((await disks.record()).migration?.rollback).toBeNull();
      expect(await disks.names('old')).toEqual([]);
    },
  );

  it.each(['unfence', 'start-back', 'probe-back'] as const)(
    'is wiped before %s comes back from the parked target [CUT-11]',
    async (phase) => {
      const disks = await TwoDisks.soaking(pair);
      const state = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      await disks.runTo(phase);
      await disks.unmount('old');
      expect((await disks.runToWait()).details['choices']).toBe('source-lost');
      await disks.decide('source-lost');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  it('is briefly unmounted after the node has written to it again keeps those writes [CUT-12]', async () => {
    const disks = await TwoDisks.soaking(pair);
    await disks.decide('rollback');
    await disks.runTo('probe-back');
    await disks.write(disks.source, [laterWrite]);
    const state = await disks.stateAt(disks.source);
    const mount = await disks.unmount('old');
    await disks.runToWait();
    await mount();
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it('was restored from before the migration is replaced by the target’s state [CUT-13]', async () => {
    const disks = await TwoDisks.create(pair);
    const restore = await disks.backUp('old');
    await disks.runTo('soak');
    await disks.write(disks.target, [laterWrite]);
    const state = await disks.stateAt(disks.target);
    await restore();
    await disks.decide('rollback');
    await disks.runToWait();
    await disks.decide('source-lost');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it('has lost a file before the validation is not started without a choice [CUT-12]', async () => {
    const disks = await TwoDisks.create(pair);
    const state = await disks.stateAt(disks.source);
    await disks.runTo('validate');
    await disks.loseOneFile(disks.parked('source'));
    expect((await disks.runToWait()).details['choices']).toContain('target-behind');
    await disks.decide('target-behind');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  it.each(['unfence', 'start-back', 'probe-back'] as const)(
    'loses a file before %s is not what the node ends on [CUT-12]',
    async (phase) => {
      const disks = await TwoDisks.soaking(pair);
      const state = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      await disks.runTo(phase);
      await disks.loseOneFile(phase === 'unfence' ? disks.parked('source') : disks.source);
      expect((await disks.runToWait()).message).toContain('may have written to the source');
      await disks.decide('source-lost');
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(state);
    },
  );

  it.each([
    { loses: 'its entries', file: /^log_\D*\d/, says: 'the source has gone backwards' },
    { loses: 'its vote', file: /^raft_meta$/, says: 'the source cannot be read' },
  ])('loses $loses under the running node keeps its target [CUT-11]', async ({ file, says }) => {
    const disks = await TwoDisks.soaking(pair);
    const state = await disks.stateAt(disks.target);
    await disks.decide('rollback');
    await disks.runTo('probe-back');
    disks.nodeRuns = true;
    const name = (await disks.names('old')).findLast((one) => file.test(basename(one))) ?? '';
    await rm(join(disks.path('old'), name));
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.parked('target'))).toEqual(state);
    expect(JSON.stringify((await disks.journal()).at(-1))).toContain(says);
  });

  it('has lost a file keeps the copy that an earlier release has not validated yet [CUT-11]', async () => {
    const disks = await TwoDisks.create(pair);
    const state = await disks.stateAt(disks.source);
    await disks.runTo('validate');
    await disks.asIfBegunByRelease();
    await disks.loseOneFile(disks.parked('source'));
    await disks.runToWait();
    expect(await disks.stateAt(disks.parked('target'))).toEqual(state);
  });

  it('has no snapshot directory yet, on a disk of its own, is migrated [CUT-13]', async () => {
    const other = (data: string) => ({ source: { snapshot: `local://${data}/third/snapshot` } });
    const disks = await TwoDisks.create({ ...pair, other });
    await rm(`${disks.path('third')}/snapshot`, { recursive: true });
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.target)).toMatchObject({ lastIndex: 9n, snapshot: null });
  });

  it('was deleted by somebody else is not said to be deleted by finalize [CUT-13]', async () => {
    const disks = await TwoDisks.soaking({ from: 'sqlite', to: 'local', deleteSource: true });
    await rm(`${disks.path('old')}/a.quorumshift-m1-source`, { recursive: true });
    await disks.runTo('ended');
    expect((await disks.journal()).at(-1)).toMatchObject({ info: { source: 'not found' } });
  });
});

describe.each(['local', 'rocksdb', 'sqlite'])('a program upgrade on %s', (from) => {
  it('does not start the node while its disk is not mounted [CUT-14]', async () => {
    const disks = await TwoDisks.create({ from });
    await disks.runTo('start');
    const mount = await disks.unmount('old');
    expect((await disks.runToWait()).code).toBe('location.missing');
    await mount();
    await disks.runTo('ended');
    expect((await disks.names('old')).filter((name) => name.includes('quorumshift-m1'))).toEqual(
      [],
    );
  });

  it('does not start the node after its storage has lost a file, unless that is accepted [CUT-12]', async () => {
    const disks = await TwoDisks.create({ from });
    await disks.runTo('start');
    await disks.loseOneFile(disks.source);
    const { code } = await disks.runToWait();
    expect(code).toMatch(/^migration\.(needs-choice|no-copy)$/);
    if (code === 'migration.no-copy') return;
    await disks.decide('source-behind');
    await disks.runTo('soak');
  });

  it('does not start the node after its storage was deleted [CUT-14]', async () => {
    const disks = await TwoDisks.create({ from });
    await disks.runTo('start');
    const places = from === 'local' ? ['a/log', 'a/raft_meta', 'a/snapshot'] : ['a'];
    for (const place of places) await rm(`${disks.path('old')}/${place}`, { recursive: true });
    expect((await disks.runToWait()).code).toBe('migration.no-copy');
  });
});
