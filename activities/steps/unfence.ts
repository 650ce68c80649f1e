/** Rollback: puts the source back at its paths, as the last change of paths. */
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { withMoved } from '../step-runner/copy-changes.ts';
import type { StepBody } from '../step-runner/step.ts';
import { restoreInstance } from './fence.ts';

export const unfence: StepBody = async (step) => {
  const { from } = copiesOf(step.guard.migration);
  // A rollback decided before the fence finds the source where it always was.
  const wasFenced = from.ref.parkedTag !== null;
  await restoreInstance(step, { uris: from.uris, tag: from.tag, wasFenced });
  return {
    outcome: 'done',
    info: { restored: from.uris.log },
    change: (record, migration) => ({
      ...record,
      primary: { ...record.primary, parkedTag: null },
      migration: withMoved(migration, 'from', 'at its paths'),
    }),
  };
};
