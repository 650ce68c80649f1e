/**
 * How often the agent of this machine has ended without having been told to: an engine's native
 * code can end the process at each attempt of the same step, and nobody would know. The state
 * directory keeps it, since whatever starts the agent again (systemd, `dev`) knows of no other.
 */
import { join } from 'node:path';

import { z } from 'zod';

import { readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

/** From so many ends within {@link windowMs} on it is no accident. */
export const manyEnds = 3;

export const windowMs = 60_000;

/** An hour of ends, one a second, has a tenth of it. */
const maxBytes = 1024 * 1024;

const agentRunSchema = z.object({
  format: z.literal('quorumshift-agent-run/1'),
  /** Whether an agent runs, or has ended without saying so. */
  running: z.boolean(),
  /** In milliseconds since 1970. */
  ends: z.array(z.number()),
});

/** Says that an agent runs from now on; how many ended untold within the last minute. */
export async function beginRun(stateDir: string): Promise<number> {
  const { running, ends } = await readRun(stateDir);
  const now = Date.now();
  const recent = [...ends, ...(running ? [now] : [])].filter((ms) => now - ms < windowMs);
  await writeRun(stateDir, { running: true, ends: recent });
  return recent.length;
}

/** Says that the agent ends in order. */
export async function endRun(stateDir: string): Promise<void> {
  await writeRun(stateDir, { ...(await readRun(stateDir)), running: false });
}

/** `the agent of m1 has ended 5 times in a minute: …` */
export function endsText(host: string, ends: number, why: string): string {
  return `the agent of ${host} has exited ${ends} times in a minute: ${why}`;
}

type AgentRun = Omit<z.infer<typeof agentRunSchema>, 'format'>;

async function readRun(stateDir: string): Promise<AgentRun> {
  const bytes = await readWhole(nodeFileLayer, fileOf(stateDir), maxBytes);
  try {
    return agentRunSchema.parse(JSON.parse(bytes?.toString('utf8') ?? ''));
  } catch {
    // None yet, or damaged: nothing but this count rests on it.
    return { running: false, ends: [] };
  }
}

function writeRun(stateDir: string, run: AgentRun): Promise<void> {
  const text = JSON.stringify({ format: 'quorumshift-agent-run/1', ...run });
  return writeDurably(nodeFileLayer, fileOf(stateDir), Buffer.from(`${text}\n`));
}

function fileOf(stateDir: string): string {
  return join(stateDir, 'agent-run.json');
}
