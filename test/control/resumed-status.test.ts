import { randomUUID } from 'node:crypto';

import { expect, onTestFinished, test } from 'vitest';

import { clusterSubject } from '../../client/run-names.ts';
import { Interruptions } from '../../client/temporal/interruptions.ts';
import { WorkflowCalls, type RunReport } from '../../client/temporal/workflow-calls.ts';
import { fail } from '../../core/errors.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal')).for([
  ['terminated', 'r1', 'running'],
  ['lost', 'r1', 'running'],
  ['terminated', 'r2', 'terminated'],
] as const)(
  'a status that finds r1 %s, just before a workflow of %s starts, reports r1 as %s [OPS-16]',
  async ([first, rolloutId, reported]) => {
    const client = await connectClient(await sharedTemporal());
    const cluster = `resumed-${randomUUID()}`;
    const subject = clusterSubject({ cluster, rolloutId: 'r1' });
    const started = await client.workflow.start('unserved', {
      workflowId: subject.workflowId,
      taskQueue: cluster,
      memo: { rolloutId },
    });
    onTestFinished(async () => {
      await started.terminate();
      await client.connection.close();
    });
    const answers = [first, 'running' as const];
    const read = async (): Promise<RunReport<unknown> & { rolloutId: string }> => {
      const run = answers.shift() ?? 'other';
      if (run === 'lost') throw fail('rollout.not-found', { subject: cluster });
      return {
        run,
        rolloutId: 'r1',
        startedAt: new Date().toISOString(),
        closedAt: null,
        status: null,
        failure: null,
      };
    };
    const interruptions = new Interruptions({ client }, new WorkflowCalls({ client }));
    const report = await interruptions.report(subject, {
      read,
      lost: (one) => ({ ...one, rolloutId: one.id }),
    });
    expect(report.run).toBe(reported);
  },
);
