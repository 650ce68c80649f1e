/**
 * A migration stays on the computer whose agent answered first. Any other computer refuses its
 * calls before they have an effect. That is either the same machine after a reboot, which the
 * migration follows, or a clone, and then it waits until one agent is left.
 */
import {
  agentsText,
  callsPerRound,
  rollCall,
  type AnsweringAgent,
} from '../../core/migration/clone-detection.ts';
import type { AgentCalls } from '../shared/agent-calls.ts';
import { forgetRecord, isOwned } from './ownership.ts';
import type { ReplicaState } from './state.ts';

/** While it waits, the agents are queried again after this time, doubled each time. */
const firstAgainMs = 5_000;
const longestAgainMs = 5 * 60_000;

/** @throws what the calls failed with, if no agent answers */
export async function askAgents(calls: AgentCalls): Promise<readonly AnsweringAgent[]> {
  return rollCall(async () => {
    const pings = Array.from({ length: callsPerRound }, () => calls.ask.ping());
    const results = await Promise.allSettled(pings);
    const answers = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    return answers.length > 0 ? answers : Promise.all(pings);
  });
}

/** Another computer has refused a call. */
export function afterOtherComputer({ machine }: ReplicaState): void {
  machine.doubt ??= { waiting: null, atMs: 0, afterMs: 0, clones: [] };
}

/** After a resume, asks the agents again at once, and accepts whichever one is left. */
export function askAgentsAgain({ machine }: ReplicaState): void {
  machine.doubt &&= { ...machine.doubt, atMs: 0, afterMs: 0, clones: [] };
}

export function afterRollCall(
  state: ReplicaState,
  agents: readonly AnsweringAgent[],
  nowMs: number,
): void {
  const { machine, input } = state;
  const { afterMs: lastMs = 0, clones: known = [] } = machine.doubt ?? {};
  const computers = agents.flatMap(({ computer }) => computer ?? []);
  // The replica is partly migrated on its computer, so a clone does not take over when that is
  // down.
  const isClone = isOwned(machine) && computers.some((one) => known.includes(one));
  if (agents.length === 1 && !isClone) return followAgent(state, computers[0]);

  const own = machine.computer ?? '';
  const waiting = {
    kind: 'host-unreachable',
    ...(agents.length > 1
      ? {
          reason: `two agents answer for machine ${input.host}, as after cloning it: ${agentsText(agents)}`,
          remedy: `stop the agent on the clone, and give it its own "host" in agent.json; this migration began on ${own}`,
        }
      : {
          reason: `the agent of machine ${input.host} on ${own} does not answer, only the other one: ${agentsText(agents)}`,
          remedy: `start the agent on ${own} and stop the other; if the one that answers is the original, "resume"`,
        }),
  } as const;
  const afterMs = Math.min(longestAgainMs, Math.max(firstAgainMs, 2 * lastMs));
  const others = computers.filter((one) => one !== own);
  const clones = [...new Set([...known, ...others])];
  machine.doubt = { waiting, atMs: nowMs + afterMs, afterMs, clones };
}

function followAgent({ machine }: ReplicaState, computer: string | undefined): void {
  delete machine.doubt;
  if (computer === machine.computer) return;
  if (computer === undefined) delete machine.computer;
  else machine.computer = computer;
  if (isOwned(machine)) return;
  // The record and the checks were those of the other computer.
  forgetRecord(machine);
  machine.isChecked = false;
}
