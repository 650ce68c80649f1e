/** Freezes processes at random, as a starved machine does, and replays what they recorded. */
import { readFileSync, readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';
import { Worker } from '@temporalio/worker';
import { expect, onTestFinished } from 'vitest';

import { quiet } from '../../../core/log.ts';
import type { SeededRandom } from '../../../storage/testing/seeded-random.ts';
import { workflowBundle } from '../../../worker/control/workflow-bundle.ts';
import { installRuntime } from '../../../worker/temporal/temporal-runtime.ts';

/** Beyond the time-outs of a workflow task, which is 10 s, and of a heartbeat, which is 30 s. */
const freezeSeconds = [11, 12, 16, 32];

export type Victim = (signal: 'SIGSTOP' | 'SIGCONT') => unknown;

/**
 * Freezes victims, one or two at a time, until `work` has settled or `most` freezes have begun.
 * @returns the result of `work`
 */
export async function starving<Result>(
  work: Promise<Result>,
  given: {
    readonly random: SeededRandom;
    /** A victim that is named more often is chosen more often. */
    readonly victims: readonly (readonly [name: string, signal: Victim])[];
    readonly most: number;
    /** Receives a line for each freeze. */
    readonly freezes: string[];
  },
): Promise<Result> {
  const { random, victims, most, freezes } = given;
  const pick = <Item>(items: readonly Item[]) => items[random.below(items.length)] as Item;
  const ended = new AbortController();
  const pause = (ms: number) => delay(ms, true, { signal: ended.signal }).catch(() => false);
  const freeze = async ([name, signal]: (typeof victims)[number]) => {
    const seconds = pick(freezeSeconds);
    freezes.push(`${new Date().toISOString()} ${name} for ${seconds} s`);
    await signal('SIGSTOP');
    await pause(seconds * 1000);
    await signal('SIGCONT');
  };
  const freezing = (async () => {
    const last = freezes.length + most;
    while (freezes.length < last && (await pause(200 + random.below(4_000)))) {
      const second = random.below(4) === 0 ? [pick(victims)] : [];
      await Promise.all([...new Map([pick(victims), ...second])].map(freeze));
    }
  })();
  onTestFinished(() => ended.abort());
  try {
    return await work;
  } finally {
    ended.abort();
    await freezing;
  }
}

/** Signals those descendants of a process of the test whose command line matches. */
export function descendant(pid: number | undefined, command: RegExp): Victim {
  return (signal) => {
    for (const one of descendantsOf(String(pid))) {
      if (!command.test(procText(`${one}/cmdline`).replaceAll('\0', ' '))) continue;
      try {
        process.kill(Number(one), signal);
      } catch {
        // It has ended.
      }
    }
  };
}

function descendantsOf(pid: string): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`)
      .flatMap((task) => procText(`${pid}/task/${task}/children`).match(/\d+/g) ?? [])
      .flatMap((child) => [child, ...descendantsOf(child)]);
  } catch {
    return [];
  }
}

function procText(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}

/** Replays every history of the namespace on a new worker. @returns their number */
export async function replayAll(client: Client): Promise<number> {
  installRuntime(quiet);
  const options = { workflowBundle: await workflowBundle() };
  const types = new Set<string>();
  let count = 0;
  async function* histories() {
    for await (const { workflowId, runId, type } of client.workflow.list()) {
      const history = await client.workflow.getHandle(workflowId, runId).fetchHistory();
      const events = history.events ?? [];
      // A question may time out before any worker has taken it.
      if (!events.some((event) => event.workflowTaskCompletedEventAttributes)) continue;
      const failures = events.map((one) => one.workflowTaskFailedEventAttributes?.failure?.message);
      expect(failures.join('\n'), workflowId).not.toMatch(/nondetermin/i);
      types.add(type);
      yield { workflowId, history };
    }
  }
  for await (const { workflowId, error } of Worker.runReplayHistories(options, histories())) {
    expect(error, workflowId).toBeUndefined();
    count += 1;
  }
  expect([...types]).toEqual(expect.arrayContaining(['migrateCluster', 'migrateReplica']));
  return count;
}
