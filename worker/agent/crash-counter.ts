/**
 * Counts the unexpected exits of this machine's agent. An engine's native code can crash the
 * process at every attempt of the same step, which would otherwise go unnoticed. The count is kept
 * in the state directory, because the supervisor (systemd, `dev`) knows nothing of earlier agents.
 */
import { join } from 'node:path';

import pLimit from 'p-limit';
import { z } from 'zod';

import { launcherVariable } from '../../core/migrate-launcher.ts';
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
  /** An earlier release drops this when it writes the file. */
  obeysLocalPause: z.boolean().optional(),
});

/**
 * Records that an agent is running, and returns the number of unexpected exits in the last minute.
 */
export async function beginRun(stateDir: string): Promise<number> {
  const now = Date.now();
  const written = await changeRun(stateDir, ({ running, ends }) => ({
    running: true,
    ends: [...ends, ...(running ? [now] : [])].filter((ms) => now - ms < windowMs),
  }));
  return written.ends.length;
}

/** Records a clean shutdown. */
export async function endRun(stateDir: string): Promise<void> {
  await changeRun(stateDir, () => ({ running: false }));
}

/** Records whether this agent obeys `pause --local` (OPS-19), even if Temporal is down. */
export async function announceLocalPause(stateDir: string): Promise<void> {
  // `migrate` decides by itself when its servers continue.
  await changeRun(stateDir, () => ({
    obeysLocalPause: process.env[launcherVariable] === undefined,
  }));
}

/** Whether the agent that has started last does. */
export async function agentObeysLocalPause(stateDir: string): Promise<boolean> {
  return (await readRun(stateDir)).obeysLocalPause === true;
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

/** The changes of one process follow each other. */
const inTurn = pLimit(1);

function changeRun(
  stateDir: string,
  change: (run: AgentRun) => Partial<AgentRun>,
): Promise<AgentRun> {
  return inTurn(async () => {
    const before = await readRun(stateDir);
    const run = { ...before, ...change(before) };
    const text = JSON.stringify({ format: 'quorumshift-agent-run/1', ...run });
    await writeDurably(nodeFileLayer, fileOf(stateDir), Buffer.from(`${text}\n`));
    return run;
  });
}

function fileOf(stateDir: string): string {
  return join(stateDir, 'agent-run.json');
}
