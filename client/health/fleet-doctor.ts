/** The fleet's check as `doctor` reports it. Nothing is stored. */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { ControlStore } from '../../control/store/control-store.ts';
import type { HealthCheck } from '../temporal/health-checks.ts';
import { checkCluster, clustersAtOnce, type MachineProblems } from './check-cluster.ts';
import { fleetFailures } from './failed-run.ts';
import { fleetSubjects } from './fleet-subjects.ts';

/**
 * Runs the checks of `doctor` for the stored clusters and schedules.
 * @throws `control.unreachable`
 */
export async function fleetChecks(client: Client, store: ControlStore): Promise<HealthCheck[]> {
  const { schedules, clusters } = await fleetSubjects(client, store);
  const ofSchedules = schedules.flatMap(({ schedule, problem }) =>
    problem === null
      ? []
      : {
          check: `schedule ${schedule}`,
          ok: false,
          status: 'failed' as const,
          measured: 'its pinned configuration is not current',
          remedy: problem,
        },
  );
  const ofPauses = schedules.flatMap(({ schedule, pause }) =>
    pause
      ? {
          check: `schedule ${schedule}`,
          ok: true,
          status: 'warning' as const,
          measured: 'paused',
          remedy: pause.text,
        }
      : [],
  );
  const fleets = await fleetFailures(client, store);
  const machines: MachineProblems = new Map();
  const ofClusters = await pLimit(clustersAtOnce).map(
    clusters,
    async (subject): Promise<HealthCheck[]> => {
      const { health, problems, unchecked } = await checkCluster(client, subject, {
        machines,
        fleets,
      });
      const check = `cluster ${subject.cluster}`;
      const names = subject.runs.map(({ schedule }) => schedule).join(', ');
      const next = `the next run of ${names}`;
      if (problems.length > 0) {
        const remedy = `Repair this before ${names === '' ? 'a rollout' : next}.`;
        return problems.map(({ text }) => ({
          check,
          ok: false,
          status: 'failed',
          measured: text,
          remedy,
        }));
      }
      const isRunning = subject.runs.some((run) => run.isRunning);
      const open = isRunning ? [`${next} cannot be checked during a run`, ...unchecked] : unchecked;
      const remedy = 'Check again later, or make sure of it yourself.';
      if (open.length > 0)
        return open.map((measured) => ({ check, ok: true, status: 'unchecked', measured, remedy }));
      return [
        {
          check,
          ok: true,
          status: 'passed',
          measured: names === '' ? health : `ready for ${next}`,
          remedy: '',
        },
      ];
    },
  );
  return [...ofSchedules, ...ofPauses, ...ofClusters.flat()];
}
