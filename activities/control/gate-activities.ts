/** The activities through which workflows ask gates. Only a gate's name crosses Temporal. */
import { labelReader } from '../../control/gates/cluster-labels.ts';
import type { GateKeeper } from '../../control/gates/gate-keeper.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { namedGates, type GateRequest } from '../../core/gates/gates.ts';
import { answerText } from '../../core/view/gate-view.ts';
import type { Finding, GateActivities } from '../contract.ts';
import { asActivity } from '../temporal-attempt.ts';

/**
 * The limits of concurrent questions to one gate and to all gates. The limits bound the load on the
 * team's systems, keep one slow gate from blocking the others, and leave slots of the store worker
 * for the audit log.
 */
const mostOfOne = 10;
const mostOfAll = 20;

export function createGateActivities(
  store: ControlStore,
  keeper: Pick<GateKeeper, 'ask' | 'kindOf' | 'needsFleet'>,
): GateActivities {
  const labelsOf = labelReader(store);
  const running = new Set<GateRequest>();
  const ask = async (request: GateRequest, signal: AbortSignal) => {
    const ofGate = [...running].filter(({ gate }) => gate === request.gate);
    // Temporal repeats the attempt, which adds nothing to the history.
    if (ofGate.length >= mostOfOne || running.size >= mostOfAll)
      throw new Error('too many gates are being asked');
    running.add(request);
    try {
      return await keeper.ask({ ...request, labels: await labelsOf(request.cluster) }, signal);
    } finally {
      running.delete(request);
    }
  };
  const check = async (request: GateRequest | null, gate: string, signal: AbortSignal) => {
    const kind = keeper.kindOf(gate);
    if (kind === null) {
      const remedy = `define it under "gates" there and restart the control workers, or correct its name`;
      const measured = 'the control plane’s configuration lacks it';
      return { ...findingOf(gate, 'failed', measured, remedy), id: 'undefined-gate' };
    }
    if (kind !== 'query' || request === null)
      return findingOf(gate, 'unchecked', `a ${kind} is asked only by the run`, '');
    // A cluster's plan does not know which fleet will run it.
    if (request.fleet === null && keeper.needsFleet(gate))
      return findingOf(gate, 'unchecked', 'a query with {{fleet}} is asked only by the run', '');
    const answer = await ask(request, signal);
    const remedy = `a run would wait; try it with "quorumshift gate ${gate} ${request.cluster}"`;
    if (answer.answer === 'pass') return findingOf(gate, 'passed', answerText(answer), '');
    return answer.answer === 'fail'
      ? findingOf(gate, 'warning', `the gate "${gate}" says ${answerText(answer)}`, remedy)
      : findingOf(gate, 'failed', answerText(answer), remedy);
  };
  return {
    askGate: asActivity((request, { signal }) => ask(request, signal)),
    checkGates: asActivity(async ({ names, subject }, { signal }) => {
      const findings: Finding[] = [];
      for (const { gate, moment } of namedGates(names))
        findings.push(await check(subject && { ...subject, gate, moment, id: '' }, gate, signal));
      return findings;
    }),
  };
}

function findingOf(
  gate: string,
  status: NonNullable<Finding['status']>,
  measured: string,
  remedy: string,
): Finding {
  const limit = 'a defined gate that answers';
  return {
    check: `gate ${gate}`,
    id: 'gate',
    ok: status !== 'failed',
    status,
    measured,
    limit,
    remedy,
  };
}
