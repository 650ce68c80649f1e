import { describe, expect } from 'vitest';

import { familyPairs, firstWrites, laterWrite, TwoDisks } from './two-disks.ts';
import { pairwise } from '../../setup/pairwise.ts';

describe.each(familyPairs)('a rollback from $to to $from, before the node ran there', (pair) => {
  const inTurn = pairwise(familyPairs, pair);

  /** The node has run on a source that was restored without its fences, as `repoint` finds. */
  async function withNewerSource(): Promise<TwoDisks> {
    const disks = await TwoDisks.create(pair);
    await disks.runTo('fence');
    const restore = await disks.backUp('old');
    await disks.runTo('repoint');
    await restore();
    await disks.write(disks.source, [laterWrite]);
    expect((await disks.runToWait()).code).toBe('target.damaged');
    await disks.decide('rollback');
    return disks;
  }

  inTurn('keeps newer writes on the source if it is cancelled and repeated [CUT-12]', async () => {
    const disks = await withNewerSource();
    const state = await disks.stateAt(disks.source);
    await disks.runTo('rollback-swap');
    await disks.decide('forward');
    expect((await disks.runToWait()).code).toBe('target.damaged');
    await disks.decide('rollback');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  inTurn('asks before it gives up a newer source that is damaged [CUT-12]', async () => {
    const disks = await withNewerSource();
    await disks.runTo('rollback-digest');
    await disks.loseOneFile(disks.parked('source'));
    expect((await disks.runToWait()).details['choices']).toContain('source-lost');
  });

  inTurn('does not delete the target once the source is gone [CUT-11]', async () => {
    const disks = await TwoDisks.create(pair);
    const state = await disks.stateAt(disks.source);
    await disks.runTo('repoint');
    await disks.decide('rollback');
    await disks.runTo('discard');
    await disks.unmount('old');
    expect((await disks.runToWait()).details['choices']).toBe('source-lost');
    await disks.decide('source-lost');
    await disks.runTo('ended');
    expect(await disks.stateAt(disks.source)).toEqual(state);
  });

  for (const loss of ['target-lost', 'target-behind'] as const) {
    inTurn(`follows ${loss} if the node started empty on a wiped target [CUT-12]`, async () => {
      const disks = await TwoDisks.create(pair);
      const before = await disks.stateAt(disks.source);
      await disks.runTo('admit');
      await disks.unmount('new');
      await disks.write(disks.target, [...firstWrites, laterWrite], 'create');
      const anew = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      expect((await disks.runToWait()).details['choices']).toContain(loss);
      await disks.decide(loss);
      await disks.runTo('ended');
      expect(await disks.stateAt(disks.source)).toEqual(loss === 'target-lost' ? before : anew);
    });
  }

  inTurn(
    'asks before a cancel admits a target on which the node started empty [CUT-12]',
    async () => {
      const disks = await TwoDisks.create(pair);
      await disks.runTo('admit');
      await disks.unmount('new');
      await disks.write(disks.target, [...firstWrites, laterWrite], 'create');
      const anew = await disks.stateAt(disks.target);
      await disks.decide('rollback');
      await disks.runToWait();
      await disks.decide('target-lost');
      await disks.runTo('rollback-digest');
      await disks.decide('forward');
      expect((await disks.runToWait()).details['choices']).toBe('target-behind');
      await disks.decide('target-behind');
      await disks.runTo('soak');
      expect(await disks.stateAt(disks.target)).toEqual(anew);
    },
  );

  for (const release of ['this', 'an earlier']) {
    inTurn(`can be cancelled if the source is as ${release} release copied it`, async () => {
      const disks = await TwoDisks.create(pair);
      const state = await disks.stateAt(disks.source);
      await disks.runTo('repoint');
      if (release !== 'this') await disks.asIfBegunByRelease();
      await disks.decide('rollback');
      await disks.runTo('rollback-swap');
      await disks.decide('forward');
      await disks.runTo('soak');
      expect(await disks.stateAt(disks.target)).toEqual(state);
    });
  }
});
