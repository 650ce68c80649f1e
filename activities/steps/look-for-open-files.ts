/**
 * Searches, after the second stop, for processes that still have files of a parked instance open.
 * They stop the migration (CUT-7).
 */
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { describeHolders } from '../../storage/binding/fences/open-files.ts';
import { ownPaths, parkedUris } from '../../storage/binding/fences/parking.ts';
import { parkedName } from '../../storage/binding/fences/path-fence.ts';
import { copiesOf, type CopyName } from '../../storage/binding/migration/copies.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { lockingProcess } from '../../storage/binding/fences/program-lock.ts';
import { unlessFailing } from '../../storage/binding/locations/location-marker.ts';
import { isFoundTag } from './checks/other-copies.ts';
import { vaultDbOf } from './vault-db.ts';

/** In characters. A result is one line for people to read, and stays in the workflow's history. */
const longestText = 2000;

export const lookAtSource: StepBody = (step) => look(step, ['original']);

/** Also checks the source, which a rollback may have had to fence again. */
export const lookAtTarget: StepBody = (step) => look(step, ['new', 'original']);

async function look(step: Step, at: readonly CopyName[]): Promise<StepEnding> {
  const { migration } = step.guard;
  const finds = migration.leftAside.filter(({ tag }) => isFoundTag(tag));
  const paths = [...at.map((name) => copiesOf(migration)[name]), ...finds].flatMap(
    ({ uris, tag }) => ownPaths(step.context.families, uris).map((path) => parkedName(path, tag)),
  );
  const vaultDb = vaultDbOf(step.guard.migration);
  if (vaultDb !== null) paths.push(vaultDb.parked);
  const { mayNotLook } = step.context.config;
  const holders = await step.context.findHolders(paths, { mayNotLook });
  const found = holders.length > 0 ? describeHolders(holders) : await describeLocks(step, at);
  const outcome = found === '' ? 'done' : 'held';
  return {
    outcome,
    info: { holders: found.slice(0, longestText), mayNotLook } satisfies StepFacts['look'],
  };
}

/** A program's lock shows even if the agent passes over processes that it cannot inspect. */
async function describeLocks({ context, guard }: Step, at: readonly CopyName[]): Promise<string> {
  const { files, families } = context;
  const found: string[] = [];
  const ofLogs = at.map((name) => {
    const { uris, tag } = copiesOf(guard.migration)[name];
    return families.familyOf(uris).programLock?.(parkedUris(families, uris, tag));
  });
  for (const file of [...ofLogs, vaultDbOf(guard.migration)?.parked]) {
    const holder =
      file === undefined ? null : await unlessFailing(() => lockingProcess(files, file));
    if (holder !== null) found.push(`${holder}: lock on ${file}`);
  }
  return found.join('; ');
}
