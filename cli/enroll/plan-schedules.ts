/** What an enrollment or a removal means for the schedules. It changes nothing. */
import { planFollowing } from '../../client/schedules/follow-inventory.ts';
import { ScheduleClient } from '../../client/temporal/schedule-client.ts';
import { withCluster } from '../../control/inventory/inventory-changes.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { stillSelected } from '../../control/rollouts/outdated-schedule.ts';
import type { FollowedSchedule } from '../../schemas/http/inventory.ts';
import { identity } from '../connection/identity.ts';
import { followedText } from '../text/followed-text.ts';
import { staleNotes } from './advice.ts';
import { schedulesWith } from './control-side.ts';
import type { Run } from './plan.ts';

/** @param after null if the cluster is removed */
export async function planSchedules(
  run: Run,
  after: DeclaredCluster | null,
  canTransfer: boolean = true,
): Promise<{ schedules: FollowedSchedule[]; notes: string[]; isCompacted: boolean }> {
  const { control, cluster } = run;
  const inventory = withCluster(control.inventory, cluster, after);
  const schedules = await planFollowing({ ...control, identity: identity() }, inventory);
  const notes = schedules.map(followedText);
  if (schedules.some(({ problem }) => problem === null))
    notes.push(
      'This command pins and signs those schedules again. Running rollouts do not change.',
    );
  const fixed = await schedulesWith(run);
  const all = await new ScheduleClient(control).list({ limit: 1000 });
  let isCompacted = false;
  for (const { schedule, next, paused } of all) {
    const declared = await control.store.schedules.declared(schedule);
    if (declared === null || declared.isFromFile || (next.length === 0 && !paused)) continue;
    if (declared.followInventory) fixed.delete(schedule);
    const selected = stillSelected(inventory, declared.selection);
    if (!selected.some((one) => one.cluster === cluster) || fixed.has(schedule)) continue;
    const { policy } = await control.store.snapshots.info(declared.snapshot);
    isCompacted ||= policy.compact === true;
    const update = `Afterwards, run "quorumshift schedule update ${schedule}`;
    if (!declared.followInventory)
      notes.push(
        `Warning: the schedule ${schedule} selects this cluster, but does not follow the inventory. ${update} --follow-inventory".`,
      );
    if (!canTransfer && !policy.stopLeader && !policy.allow?.includes('stop-leader'))
      notes.push(
        `Warning: this version cannot transfer its leadership, which the schedule ${schedule} requires. ${update} --allow stop-leader".`,
      );
  }
  isCompacted ||= [...fixed.values()].some(({ policy }) => policy.compact === true);
  return { schedules, notes: [...notes, ...staleNotes(fixed, after)], isCompacted };
}
