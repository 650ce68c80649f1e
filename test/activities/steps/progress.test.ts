import { expect, test } from 'vitest';

import type { Attempt, AgentContext } from '../../../activities/agent-context.ts';
import type { StepProgress } from '../../../activities/contract.ts';
import { underControl } from '../../../activities/step-runner/bulk-work.ts';
import { runStep } from '../../../activities/step-runner/step-runner.ts';
import { contractVersion } from '../../../core/ids.ts';
import { isStepPhase } from '../../../core/phases.ts';
import { writeControl } from '../../../storage/binding/record/control-file.ts';
import { Pacer } from '../../../storage/image/rate-limit.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { machineContext, MachineDriver, replica } from './machine-driver.ts';
import { makeSource, scenarios } from './machine-scenarios.ts';

const mebibyte = 1024 * 1024;

interface Reported {
  readonly atMs: number;
  readonly progress: StepProgress;
}

/** What a step reports that moves `pieces` of a mebibyte each, as slowly as it is allowed. */
async function reportsOf(context: AgentContext, pieces: number, bytesPerSecond: number) {
  const [scenario] = scenarios;
  if (scenario === undefined) throw new Error('there is no scenario');
  const driver = new MachineDriver(context, scenario);
  await driver.perform(await driver.next());
  const call = await driver.next();
  if (call.kind !== 'step' || !isStepPhase(call.phase)) throw new Error('a step was expected');
  const { phase, lease, step: number } = call;
  const { migrationId } = scenario.input;
  const request = { contractVersion, agentId: context.agentId, replica, migrationId, lease };

  const reports: Reported[] = [];
  const attempt: Attempt = {
    attempt: 1,
    taskToken: new Uint8Array(),
    signal: new AbortController().signal,
    heartbeat: (progress) => reports.push({ atMs: performance.now(), progress }),
  };
  await runStep(context, {
    phase,
    request: { ...request, step: number },
    attempt,
    body: async (step) => {
      await writeControl(step.store, {
        order: { lease, version: 1 },
        paused: false,
        bytesPerSecond,
      });
      await underControl(
        step,
        { bytesTotal: pieces * mebibyte },
        async ({ rateLimit, onProgress }) => {
          const pacer = new Pacer({ limit: rateLimit });
          for (let done = 1; done <= pieces; done += 1) {
            const counts = { entriesDone: done, entriesTotal: pieces, bytesDone: done * mebibyte };
            onProgress?.({ phase: 'log', ...counts });
            await pacer.moved(mebibyte);
          }
        },
      );
      return { outcome: 'done', info: {} };
    },
  });
  return { reports, endedMs: performance.now() };
}

test('under a limit the reported progress shows the time that is really left [OPS-3]', async () => {
  const files = new CrashFileLayer(1);
  await makeSource(files);
  const { reports, endedMs } = await reportsOf(machineContext(files), 3, mebibyte);
  const told = reports.filter(({ progress }) => progress.bytesPerSecond > 0);
  expect(told.length).toBeGreaterThan(5);
  const errors = told.map(({ atMs, progress }) => {
    const leftMs = ((progress.bytesTotal - progress.bytesDone) * 1000) / progress.bytesPerSecond;
    return Math.abs(leftMs - (endedMs - atMs));
  });
  // Of three seconds. A busy machine may delay one report, or the end; not half of them.
  const median = errors.toSorted((a, b) => a - b)[Math.floor(errors.length / 2)];
  expect(median).toBeLessThan(750);
});
