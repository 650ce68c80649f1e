/**
 * Follows the storage host's alarms during a live migration (DUAL-8). The answers of steps and
 * probes include them, and during other waits the workflow polls for them. No decision depends on
 * them, because each step makes its own checks.
 */
import { condition } from '@temporalio/workflow';

import type { Finding } from '../../activities/contract.ts';
import { replicaText } from '../../core/ids.ts';
import { alarmCheck, alarmName, alarmRemedy } from '../../core/migration/host-alarms.ts';
import { commonFactsOf } from '../../core/migration/step-facts.ts';
import type { StepResult } from '../../schemas/binding-record.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import type { NoticeEvent } from '../shared/notices.ts';
import { modeOf, phaseOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/** The interval for a policy that has no probes. */
const readEverySeconds = 60;

/** @param alarms undefined if the storage host has not answered, so the last ones still count */
export function noteAlarms(state: ReplicaState, alarms: readonly string[] | undefined): void {
  if (alarms !== undefined) state.alarms = alarms;
}

export function noteAlarmsOfStep(state: ReplicaState, result: StepResult): void {
  const { hostSince, alarms } = commonFactsOf(result);
  if (hostSince !== undefined) noteAlarms(state, alarms?.split('\n') ?? []);
}

/** Asks for the alarms during each wait that has no probes. It runs until the workflow ends. */
export async function keepAlarmsRead(state: ReplicaState): Promise<void> {
  const { host, policy } = state.input;
  const everyMs = (policy.probeEverySeconds ?? readEverySeconds) * 1000;
  for (;;) {
    await condition(() => isUnwatched(state));
    if (await condition(() => !isUnwatched(state), everyMs)) continue;
    const { step } = state.machine;
    const found = await agentCalls(host)
      .ask.readBinding({ ...addresseeOf(state), withAlarms: true })
      .catch(() => null);
    // If a step has begun meanwhile, its answer has newer alarms.
    if (state.machine.step === step) noteAlarms(state, found?.alarms);
  }
}

/** Begins to follow the alarms of a live replica that the migration has just taken. */
export function expectAlarms(state: ReplicaState): void {
  if (modeOf(state) === 'live') noteAlarms(state, state.alarms ?? []);
}

function isUnwatched(state: ReplicaState): boolean {
  const { alarms, waiting, machine, input } = state;
  if (alarms === undefined || waiting === null || machine.away !== null) return false;
  const isSoakWait = phaseOf(state) === 'soak' && ['soak', 'finalize'].includes(waiting.kind);
  return !isSoakWait || input.policy.probeEverySeconds === null;
}

/** Returns a warning for each alarm. An ended migration has none, because it no longer asks. */
export function alarmFindings({ alarms = [], input, stage }: ReplicaState): Finding[] {
  if (stage === 'ended') return [];
  return alarms.map((alarm) => ({
    check: alarmCheck,
    ok: true,
    status: 'warning',
    measured: alarm,
    limit: 'no alarm',
    remedy: alarmRemedy(alarm, replicaText(input.replica)),
  }));
}

export function alarmEvent({ alarms = [], input }: ReplicaState): NoticeEvent | null {
  if (alarms.length === 0) return null;
  const texts = alarms.map((one) => `${one} (${alarmRemedy(one, replicaText(input.replica))})`);
  const text = `the storage host of machine ${input.host} reports: ${texts.join('; ')}`;
  return { key: alarms.map(alarmName).join(), kind: 'failed', text };
}
