/** How a step names the two copies. The compiler checks the types when it builds this file. */
import { expect, expectTypeOf, test } from 'vitest';

import { viewOf } from '../../activities/agent-context.ts';
import type { Step } from '../../activities/step-runner/step.ts';
import type { Inspection } from '../../activities/steps/checks/copy-findings.ts';
import type { discardWritten } from '../../activities/steps/discard.ts';
import type { Side } from '../../core/migration/losses.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import { events } from './events.ts';
import { Machine } from './machine.ts';
import { stating, type Check } from './outcomes.ts';
import { storiesOn } from './stories.ts';

test('a step can neither read the record’s names, nor discard the copy that it reads', () => {
  type Visible = keyof (Step['guard'] & Inspection)['migration'];
  expectTypeOf<Extract<Visible, `${Side}${string}`>>().toBeNever();
  expectTypeOf<Copy<'from'>>().not.toExtend<Parameters<typeof discardWritten>[1]>();
  expectTypeOf<Copy<'new'>>().not.toExtend<Copy<'original'>>();
});

function copies(from: Side, to: Side): Check {
  return stating(`copies from the ${from} to the ${to}`, ({ machine: m }) => {
    const on = (side: Side): object => ({ side, uris: m[side] });
    const migration = m.record?.migration;
    expect(migration && copiesOf(migration)).toMatchObject({
      original: on('source'),
      new: on('target'),
      from: on(from),
      to: on(to),
    });
  });
}

const copyingBack = 'at soak, target is written, rollback, rollback-digest';

storiesOn((root) => new Machine(root, {}), events)('`original` and `new` keep their disks', {
  'at soak': copies('source', 'target'),
  [copyingBack]: copies('target', 'source'),
  [`${copyingBack}, cancel, forward-restore`]: copies('source', 'target'),
});

function reports(side: Side): Check {
  return stating(`reports the ${side}`, ({ machine: { record } }) =>
    expect(record && viewOf(record, 'm1').inPlace).toEqual({ isOnTarget: side === 'target' }),
  );
}

const inPlace = { from: 'boltdb', to: 'wal', isInPlace: true };

storiesOn((root) => new Machine(root, inPlace), events)('the status names the primary [CUT-15]', {
  'at swap': reports('source'),
  [copyingBack]: reports('target'),
  [`${copyingBack}, swap`]: reports('source'),
});
