/**
 * The steps of a live migration that give up one side. The storage host checks the primary before
 * each (CUT-11). These steps check the other side's disk, and report only what was done (CUT-13).
 */
import { hasCode } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { Side } from '../../../core/migration/losses.ts';
import type { AdminClient, Asked } from '../../../host/protocol/admin-client.ts';
import { urisBehindFences } from '../../../storage/binding/fences/find-fenced-instance.ts';
import { lastMissing } from '../../../storage/binding/locations/former-mirror.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import { needsChoice } from '../../../storage/binding/migration/loss-choice-error.ts';
import { hasAccepted } from '../../../storage/binding/migration/migration-history.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { fenceWarning, unguardedWarning } from '../../preflight/source-directory.ts';
import { inspect, markSide, requireOrAsk } from '../../step-runner/step-locations.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { locationDoubt } from '../checks/copy-findings.ts';
import { whySourceIsKept } from '../checks/uncopied-files.ts';
import { hasPromotedSource } from './full-target.ts';
import { askHost } from './storage-host-calls.ts';

/**
 * Removes the current mirror, which is the target, also after a rollback. A target that was the
 * primary is only parked: {@link thenDeleteMirror} deletes it.
 */
export const dropMirror: StepBody = async (step) => {
  const { mirror, former } = step.guard.record;
  const target = mirror ?? former;
  if (target === null)
    return { outcome: 'done', info: await unlessMissing(step, { dropped: 'nothing' }) };
  if (hasPromotedSource(step.guard.record)) {
    const drop = `quorumshift replica drop ${replicaText(step.request.replica)}`;
    const warning = `${target.ref.uris.log} was kept, because its disk was full and it was not compared; delete it with "${drop}" on its machine`;
    return { outcome: 'done', info: { warning } };
  }
  if (!target.wasPrimary) {
    await giveUpSide(step, 'target', (client, asked) => client.drop(asked));
    const dropped = target.ref.uris.log;
    return { outcome: 'done', info: await unlessMissing(step, { dropped }) };
  }
  const parked = await giveUpSide(step, 'target', (client, asked) =>
    client.finalize({ ...asked, deletes: false, parks: true }),
  );
  return { outcome: 'done', info: { parked: parked.join(', ') || 'nothing' } };
};

/** Deletes the target that was parked, once `probe` has passed on the source. */
export function thenDeleteMirror(probe: StepBody): StepBody {
  return async (step) => {
    const probed = await probe(step);
    const { former } = step.guard.record;
    if (former === null || hasPromotedSource(step.guard.record)) return probed;
    const dropped = await giveUpSide(step, 'target', async (client, asked) => {
      // Whatever is at a location that is not recognised may belong to somebody else.
      if (asked.lost && former.wasPrimary) await client.finalize({ ...asked, deletes: false });
      else await client.drop(asked);
      return asked.lost ? 'nothing' : former.ref.uris.log;
    });
    const info = await unlessMissing(step, { dropped });
    return { ...probed, info: { ...probed.info, ...info } };
  };
}

/** The storage host ends dual write, durably, and then moves the source aside (CUT-8). */
export const finalizeLive: StepBody = async (step) => {
  const lost = await isGivenUp(step, 'source');
  const { input } = step.guard.migration;
  const { original } = copiesOf(step.guard.migration);
  const now = lost ? null : await urisBehindFences(step.context, original.uris);
  const kept = await whySourceIsKept(step, now === null ? [] : [now]);
  const planned = await fenceWarning(step.context, input);
  const source = await giveUpSide(step, 'source', async (client, asked) => {
    const deletes = input.policy.deleteSource && !asked.lost && kept === null;
    const retired = await client.finalize({ ...asked, deletes });
    return deletes && retired.length === 0 ? 'deleted' : retired.join(', ');
  });
  const fence = planned ?? (await unguardedWarning(step.context, input));
  const warned = fence && { warning: `${fence.warning}; ${fence.remedy}` };
  const info = {
    source,
    ...(kept !== null && { reason: kept }),
  };
  return { outcome: 'done', info: { ...(await unlessMissing(step, info)), ...warned } };
};

/**
 * Asks the storage host to give up a side. `lost` says that the operator has accepted the loss of
 * its disk, or of the writes that only it holds (CUT-26).
 * @throws `migration.needs-choice` if there is such a loss, and the operator has not
 */
export async function giveUpSide<Result>(
  step: Step,
  side: Side,
  work: (client: AdminClient, asked: Asked & { readonly lost: boolean }) => Promise<Result>,
): Promise<Result> {
  const ask = (lost: boolean) => askHost(step, (client, asked) => work(client, { ...asked, lost }));
  try {
    return await ask(await isGivenUp(step, side));
  } catch (error) {
    if (!hasCode(error, 'mirror.unshared-writes')) throw error;
    if (hasAccepted(step.guard.migration, `${side}-lost`)) return ask(true);
    const found = [`The ${side} has writes that the primary lacks: ${error.details['states']}`];
    throw needsChoice({ replica: step.request.replica, found, choices: [`${side}-lost`] });
  }
}

/**
 * Checks the source's disk before a rollback writes at the source's paths. If the operator
 * confirms, whatever is mounted there becomes the source's disk.
 */
export async function requireSourceDisk(step: Step): Promise<void> {
  if (await isGivenUp(step, 'source')) await markSide(step, 'source');
}

/**
 * Whether the side's disk is missing, and the operator has accepted that.
 * @throws `migration.needs-choice` if the operator has not
 */
async function isGivenUp(step: Step, side: Side): Promise<boolean> {
  const inspection = inspect(step);
  if ((await locationDoubt(inspection, side)) === null) return false;
  await requireOrAsk(inspection, side);
  return true;
}

async function unlessMissing(step: Step, info: StepEnding['info']): Promise<StepEnding['info']> {
  const missing = await lastMissing(step.store, step.guard.migration.id);
  return missing.length === 0 ? info : { reason: `nothing was found at ${missing.join(', ')}` };
}
