/** The program of a `FamilyProcess`. Its arguments are the modules of families. */
import { writeSync } from 'node:fs';

import { messageOf } from '../../core/errors.ts';
import { loadFamilies } from '../families/registry.ts';
import { nodeFileLayer as files } from '../files/node-file-layer.ts';
import { acknowledgedSteps } from './acknowledged-steps.ts';
import { anyStateFamily } from './any-state-family.ts';
import { acknowledgementFd, type ChildOutcome, type ChildRequest } from './family-process.ts';
import { dumpState } from './state-dump.ts';

const families = loadFamilies(process.argv.slice(2));

async function answer({ uris, killAfter }: ChildRequest): Promise<ChildOutcome> {
  const family = anyStateFamily((await families).familyOf(uris));
  const step = acknowledgedSteps.find(({ name }) => name === killAfter);
  if (step !== undefined) {
    await step.perform({ family, uris, context: { files } });
    // Both calls are synchronous, so no timer of the family can complete a late write.
    writeSync(acknowledgementFd, '.');
    process.kill(process.pid, 'SIGKILL');
  }
  const instance = await family.open(uris, 'read-only', { files });
  try {
    return { kind: 'read', state: await dumpState(instance) };
  } finally {
    await instance.close();
  }
}

process.on('message', (request: ChildRequest) => {
  void answer(request)
    .catch((error: unknown): ChildOutcome => ({ kind: 'refused', reason: messageOf(error) }))
    .then((outcome) => process.send?.(outcome));
});
process.on('disconnect', () => process.exit());
