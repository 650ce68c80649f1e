/** Requests that are on their way while their run closes. No agent runs, so migrations wait. */
import { Client, type WorkflowClientInterceptor } from '@temporalio/client';
import { msToTs } from '@temporalio/common/time';
import proto from '@temporalio/proto';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { controlTaskQueue, replicaWorkflowId } from '../../core/ids.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import {
  eventually,
  MigrationEnvironment,
  statusOf,
} from '../e2e/support/migration-environment.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

const { CommandType } = proto.temporal.api.enums.v1;

describe.skipIf(missing('temporal'))('a request to a run that is closing', () => {
  let environment: MigrationEnvironment;
  let workflowId: string;

  beforeEach(async () => {
    environment = await MigrationEnvironment.create(await sharedTemporal());
    workflowId = replicaWorkflowId(environment.replica);
  });

  afterEach(async () => {
    await environment.temporal.workflow.getHandle(workflowId).terminate();
    await environment.close();
  });

  function input(id: string): MigrationInput {
    const [source, target] = [environment.uri('local', 'a'), environment.uri('sqlite', 'b')];
    return environment.input({ id, source, target });
  }

  function clientWith(interceptor: WorkflowClientInterceptor): MigrationClient {
    const { connection, options } = environment.temporal;
    const interceptors = { workflow: [interceptor] };
    const client = new Client({ connection, namespace: options.namespace, interceptors });
    return new MigrationClient({ client });
  }

  test('reaches the run that continues it [OPS-3]', async () => {
    const { client, replica, temporal } = environment;
    const { workflowService: service } = temporal;
    const { namespace } = temporal.options;
    // The test is the first run's worker, so that it can hold the closing task.
    await clientWith({
      startWithDetails: (start, next) =>
        next({
          ...start,
          options: { ...start.options, taskQueue: workflowId, workflowTaskTimeout: msToTs('2m') },
        }),
    }).start(input('m1'));
    const task = await temporal.withDeadline(Date.now() + 60_000, () =>
      service.pollWorkflowTaskQueue({ namespace, taskQueue: { name: workflowId } }),
    );
    const started = task.history?.events?.[0]?.workflowExecutionStartedEventAttributes;
    const command = {
      commandType: CommandType.COMMAND_TYPE_CONTINUE_AS_NEW_WORKFLOW_EXECUTION,
      continueAsNewWorkflowExecutionCommandAttributes: {
        taskQueue: { name: controlTaskQueue },
        input: started?.input ?? null,
        memo: started?.memo ?? null,
      },
    };

    // The task has begun after the signal that precedes an update.
    const paused = clientWith({ signal: async () => {} }).pause(replica, { operationId: 'pause' });
    const updateRef = { workflowExecution: { workflowId }, updateId: 'pause' };
    await eventually('Temporal has the request', () =>
      service.pollWorkflowExecutionUpdate({ namespace, updateRef }).catch(() => null),
    );
    await service.respondWorkflowTaskCompleted({
      namespace,
      taskToken: task.taskToken,
      commands: [command],
    });

    expect(await paused).toMatchObject({ fresh: true, migrationId: 'm1' });
    expect(await statusOf(client, replica)).toMatchObject({ paused: true });
  });

  test('does not reach the next migration of the replica', async () => {
    const { client, replica, temporal } = environment;
    await client.start(input('m1'));
    const late = clientWith({
      startUpdate: async (update, next) => {
        await temporal.workflow.getHandle(workflowId).terminate();
        await client.start(input('m2'));
        return next(update);
      },
    });

    await expect(late.pause(replica)).rejects.toMatchObject({ code: 'run.not-latest' });
    expect(await statusOf(client, replica)).toMatchObject({ paused: false });
  });
});
