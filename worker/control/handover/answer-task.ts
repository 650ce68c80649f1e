/**
 * Answers a task of an earlier generation's run in place of its workflow code, with the command to
 * continue as new on another queue. That is one write of the server, so the run is never without a
 * workflow, and the run keeps its id, its memo and whoever waits for its result. The server refuses
 * the answer if a signal has arrived since the task began, and then issues another task.
 *
 * Unlike a termination and a resume, this needs no stored intent and no signing key.
 */
import { status } from '@grpc/grpc-js';
import type { Client } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import proto, { type temporal } from '@temporalio/proto';
import { z } from 'zod';

import { packageVersion } from '../../../activities/package-version.ts';
import { fail } from '../../../core/errors.ts';
import { previousRelease } from '../../../core/ids.ts';
import { hasStatus } from '../../temporal/grpc-status.ts';
import { moveSchedule } from '../move-schedules.ts';
import { earlierRun } from './earlier-run.ts';
import { describeOpen, readRun } from './open-runs.ts';
import { successorOf, type RunInfo, type Successor } from './successor.ts';

export type Task = temporal.api.workflowservice.v1.IPollWorkflowTaskQueueResponse;

type Command = temporal.api.command.v1.ICommand;

const { CommandType, QueryResultType } = proto.temporal.api.enums.v1;

export interface Route {
  readonly client: Client;
  readonly identity: string;
  readonly from: readonly string[];
  readonly to: string;
}

/** @returns null if the task is outdated, so that another task follows if the run is still open */
export async function answerTask(route: Route, task: Task): Promise<Successor | null> {
  const { client, identity, from } = route;
  const { workflowId, runId } = task.workflowExecution ?? {};
  const { info } = (await describeOpen(client, workflowId ?? '', from)) ?? {};
  if (info === undefined || info.execution?.runId !== runId) return null;
  const events = task.history?.events ?? [];
  const isWhole = Number(events[0]?.eventId) === 1 && !task.nextPageToken?.length;
  const run = isWhole
    ? earlierRun(workflowId ?? '', events)
    : await readRun(client, info.execution);
  const successor = successorOf(run, info, Date.now());
  if (successor.is === 'stranded') return successor;
  const command =
    successor.is === 'refused' ? refusal() : await continuation(route, task, info, successor);
  try {
    await client.workflowService.respondWorkflowTaskCompleted({
      namespace: client.options.namespace,
      identity,
      taskToken: task.taskToken ?? null,
      commands: [command],
    });
    return successor;
  } catch (error) {
    const isOvertaken =
      hasStatus(error, status.INVALID_ARGUMENT) && /UnhandledCommand/.test(String(error));
    if (isOvertaken || hasStatus(error, status.NOT_FOUND)) return null;
    throw error;
  }
}

async function continuation(
  route: Route,
  { history }: Task,
  { type, memo, searchAttributes }: RunInfo,
  { request }: { readonly request: unknown },
): Promise<Command> {
  const argument =
    type?.name === 'watchSchedule' ? await withMovedSchedule(route, request) : request;
  const started = history?.events?.[0]?.workflowExecutionStartedEventAttributes ?? {};
  // The server sets the other search attributes itself.
  const own = Object.entries(searchAttributes?.indexedFields ?? {}).filter(([name]) =>
    /^(?:Quorumshift|TemporalScheduled)/.test(name),
  );
  return {
    commandType: CommandType.COMMAND_TYPE_CONTINUE_AS_NEW_WORKFLOW_EXECUTION,
    continueAsNewWorkflowExecutionCommandAttributes: {
      workflowType: type ?? null,
      taskQueue: { name: route.to },
      input: { payloads: [defaultPayloadConverter.toPayload(argument)] },
      memo: memo ?? null,
      searchAttributes: own.length === 0 ? null : { indexedFields: Object.fromEntries(own) },
      // A schedule's run reads how the previous run has ended.
      lastCompletionResult: started.lastCompletionResult ?? null,
      failure: started.continuedFailure ?? null,
    },
  };
}

/**
 * Moves a watcher's schedule, and adjusts the watcher's request. The watcher must not report the
 * missed runs that the move makes the server count again.
 */
async function withMovedSchedule(route: Route, request: unknown): Promise<object> {
  const { schedule, told, ...rest } = watched.parse(request);
  return { ...rest, schedule, told: told + (await moveSchedule(route, schedule)) };
}

const watched = z.looseObject({ schedule: z.string(), told: z.number().default(0) });

function refusal(): Command {
  const error = fail('release.too-old', { release: packageVersion(), oldest: previousRelease });
  return {
    commandType: CommandType.COMMAND_TYPE_FAIL_WORKFLOW_EXECUTION,
    failWorkflowExecutionCommandAttributes: {
      failure: {
        // An earlier command shows only the message.
        message: `${error.message}. ${error.definition.remedy}`,
        applicationFailureInfo: { type: error.code, nonRetryable: true },
      },
    },
  };
}

/** Refuses a query, because the workflow code that could answer it no longer exists. */
export async function refuseQuery({ client }: Route, { taskToken = null }: Task): Promise<void> {
  await client.workflowService.respondQueryTaskCompleted({
    namespace: client.options.namespace,
    taskToken,
    completedType: QueryResultType.QUERY_RESULT_TYPE_FAILED,
    errorMessage: 'the control workers have been upgraded since this workflow ran',
  });
}
