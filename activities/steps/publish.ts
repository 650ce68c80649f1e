/** Makes the staged target an instance, under its parked name, in one atomic step (BOOT-4). */
import { hasCode } from '../../core/errors.ts';
import { parkedUris } from '../../storage/binding/fences/parking.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import { requireWhole } from '../../storage/image/copy-state.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';

export const publish: StepBody = async (step) => {
  const { files, families } = step.context;
  const { to } = copiesOf(step.guard.migration);
  const uris = parkedUris(families, to.uris, to.tag);
  if (!(await isPublished(step, uris))) {
    await step.guard.effect(async () => {
      const staging = await families.stage(uris, { files });
      try {
        requireWhole(staging);
        await staging.publish();
      } finally {
        await staging.close();
      }
    });
  }
  return { outcome: 'done', info: { place: to.tag } };
};

async function isPublished(step: Step, uris: Parameters<typeof parkedUris>[1]): Promise<boolean> {
  const { files, families } = step.context;
  try {
    await (await families.open(uris, 'read-only', { files })).close();
    // The attempt that published it may have been killed before the removal of the marker was
    // durable.
    for (const path of innerPaths(families, uris)) await files.syncDirectory(path);
    return true;
  } catch (error) {
    if (hasCode(error, 'instance.staging')) return false;
    throw error;
  }
}
