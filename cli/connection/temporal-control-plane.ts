/** The control plane through Temporal directly. Its client takes most of a short command's time. */
import type { ControlPlane } from '../../client/control-plane.ts';
import { FreezeReader } from '../../client/freezes/freeze-reader.ts';
import { ClusterClient } from '../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../client/temporal/fleet-client.ts';
import { MachineClient } from '../../client/temporal/machine-client.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { ScheduleClient } from '../../client/temporal/schedule-client.ts';
import type { ClientOptions } from '../../client/temporal/workflow-calls.ts';
import { assert } from '../../core/errors.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ControlStoreOptions } from '../options/control-store-options.ts';
import { withTemporal, type TemporalOptions } from '../options/temporal-options.ts';
import { settingsText } from '../../core/view/schedule-view.ts';
import { identity } from './identity.ts';

/** @throws `temporal.unavailable` */
export function withTemporalControlPlane<T>(
  options: TemporalOptions & ControlStoreOptions,
  work: (plane: ControlPlane) => Promise<T>,
): Promise<T> {
  return withTemporal(options, (given) => work(byTemporal(given, options)));
}

/**
 * Pinned configurations are written to the store of the process that serves them, which is on this
 * machine.
 */
function byTemporal(given: ClientOptions, options: ControlStoreOptions): ControlPlane {
  const fleets = new FleetClient(given);
  const schedules = new ScheduleClient(given);
  const stored = async (rollouts: readonly ClusterRollout[], fleet: string) => {
    const [first] = rollouts;
    assert(first !== undefined, 'a rollout is of one cluster or more');
    const { withControlStore } = await import('../options/control-store-options.ts');
    const { pinForStart } = await import('../../control/rollouts/pin-for-start.ts');
    const snapshot = await withControlStore(options, { create: false }, (store) =>
      pinForStart(store, { fleet, rollouts }),
    );
    const { rolloutId, policy, requestedBy } = first;
    return { rolloutId, policy, requestedBy, snapshot };
  };
  return {
    migrations: new MigrationClient(given),
    clusters: new ClusterClient(given),
    fleets,
    schedules,
    inventory: async () => null,
    startFleet: async (fleet, rollouts) => {
      const pinned = await stored(rollouts, fleet);
      const start = { fleet, rollouts, hosts: hostsOf(rollouts), ...pinned };
      return { ...(await fleets.start(start)), snapshot: start.snapshot };
    },
    checkFleet: async (fleet, rollouts) => {
      const action = `plan the rollout of fleet ${fleet}`;
      await new MachineClient(given.client).requireOneAgent(hostsOf(rollouts), action);
      return new FreezeReader(given).read({ clusters: rollouts.map(({ cluster }) => cluster) });
    },
    createSchedule: async (schedule, rollouts, source) => {
      const { withControlStore } = await import('../options/control-store-options.ts');
      const { createSchedule } = await import('../../client/schedules/edit-schedule.ts');
      const selection = { clusters: rollouts.map(({ cluster }) => cluster) };
      const chosen = { rollouts, selection, isFromFile: true, ...source };
      const { audited } = await import('../options/audited.ts');
      const reason = settingsText({ ...schedule, selection: chosen.selection });
      const line = { action: 'schedule.create', name: schedule.schedule, reason };
      await withControlStore(options, { create: false }, (store) =>
        audited(store, line, () =>
          createSchedule({ ...given, store, identity: identity() }, schedule, chosen),
        ),
      );
    },
  };
}

function hostsOf(rollouts: readonly ClusterRollout[]): string[] {
  return rollouts.flatMap(({ members }) => members.map(({ host }) => host));
}
