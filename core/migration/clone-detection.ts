/**
 * Finds out whether several agents answer for one machine, as after the machine was cloned with its
 * state directory. Pure: the caller sends the calls.
 *
 * Two different answers prove nothing, because the machine may have rebooted between them. But an
 * agent that was replaced never answers again. So two agents run side by side only if each of them
 * has answered after the other one.
 */

/** What an agent reports about itself. Agents of earlier releases send only their id. */
export interface AnsweringAgent {
  readonly agentId: string;
  /**
   * Identifies the running machine. It differs on a clone and after a reboot, but not after a
   * restart of the agent (worker/agent/agent-identity.ts).
   */
  readonly computer?: string;
  /** Helps an operator find the process: its pid and IP address. */
  readonly process?: string;
}

/** Temporal gives each call to one of the waiting agents, so a round must have many. */
export const callsPerRound = 8;

/** Two rounds can show two agents; the third makes up for a round that missed one of them. */
const leastRounds = 3;

/**
 * A round with two answers needs another round, which shows whether one agent replaced the other.
 */
const mostRounds = 5;

/**
 * Finds the agents that answer for a machine, by calling them in several rounds.
 * @param round sends {@link callsPerRound} calls at once, and returns the answers that came
 * @returns the agents that run side by side; else the last one to answer; else none
 */
export async function rollCall(
  round: () => Promise<readonly AnsweringAgent[]>,
): Promise<readonly AnsweringAgent[]> {
  const heard = new Map<string, { agent: AnsweringAgent; first: number; last: number }>();
  let present: readonly AnsweringAgent[] = [];
  for (let at = 0; at < (present.length > 1 ? mostRounds : leastRounds); at += 1) {
    const answers = await round();
    if (answers.length === 0) return [];
    for (const agent of answers) {
      const key = `${agent.agentId} ${agent.computer}`;
      heard.set(key, { agent, first: heard.get(key)?.first ?? at, last: at });
    }
    const all = [...heard.values()];
    const together = all.filter((one) =>
      all.some((other) => one !== other && one.last > other.first && other.last > one.first),
    );
    if (together.length > 0) return together.map(({ agent }) => agent);
    present = all.filter(({ last }) => last === at).map(({ agent }) => agent);
  }
  return present;
}

/**
 * Lists the agents for a message. The same agents give the same text, in whatever order they
 * answered.
 */
export function agentsText(agents: readonly AnsweringAgent[]): string {
  return agents
    .map(({ agentId, computer, process }) =>
      computer === undefined ? agentId : `${agentId} on ${computer} (${process})`,
    )
    .toSorted()
    .join(' and ');
}
