/**
 * Counts the unexpected exits of this machine's agent. An engine's native code can crash the
 * process at every attempt of the same step, which would otherwise go unnoticed. The count is kept
 * in the state directory, because the supervisor (systemd, `dev`) knows nothing of earlier agents.
 */
import { join } from 'node:path';

import { z } from 'zod';

import { readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

/** This many exits within {@link windowMs} are a crash loop. */
export const manyEnds = 3;

export const windowMs = 60_000;

/** An hour of exits, one per second, takes a tenth of this. */
const maxBytes = 1024 * 1024;

const agentRunSchema = z.object({
  format: z.literal('quorumshift-agent-run/1'),
  /** Whether an agent is running, or has exited without recording it. */
  running: z.boolean(),
  /** In milliseconds since 1970. */
  ends: z.array(z.number()),
});

/**
 * Records that an agent is running, and returns the number of unexpected exits in the last minute.
 */
export async function beginRun(stateDir: string): Promise<number> {
  const { running, ends } = await readRun(stateDir);
  const now = Date.now();
  const recent = [...ends, ...(running ? [now] : [])].filter((ms) => now - ms < windowMs);
  await writeRun(stateDir, { running: true, ends: recent });
  return recent.length;
}

/** Records a clean shutdown. */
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
    // The file is missing or damaged. Only this count depends on it.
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
