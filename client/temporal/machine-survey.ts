/** Asks a machine for its records, and for the clusters that stop with some of its replicas. */
import type { HostedReplica, ReplicaProcess } from '../../activities/contract.ts';
import { hasCode } from '../../core/errors.ts';
import type { ReplicaName } from '../../core/ids.ts';
import type { Asked } from '../../workflows/questions/read-machines.ts';
import type { MachineClient } from './machine-client.ts';

export interface MachineSurvey {
  /** With the inputs of their open migrations. */
  readonly replicas: readonly HostedReplica[];
  /** Empty if the agent is older than 0.11.0. */
  readonly processes: readonly ReplicaProcess[];
}

const waitMs = 5_000;

export async function surveyMachine(
  machines: MachineClient,
  host: string,
  processesOf: readonly ReplicaName[],
): Promise<Asked<MachineSurvey>> {
  try {
    const [[listed], page] = await Promise.all([
      machines.replicas([host], { withInputs: true }),
      machines.replicaPage({ host, after: null, limit: 0, processesOf }, waitMs),
    ]);
    if (page.answer === null) return page;
    if (listed?.answer == null) return { host, answer: null, problem: listed?.problem ?? '' };
    const answer = { replicas: listed.answer, processes: page.answer.processes ?? [] };
    return { host, answer, problem: null };
  } catch (error) {
    if (!hasCode(error, 'control.no-worker')) throw error;
    return { host, answer: null, problem: 'no control worker answers' };
  }
}
