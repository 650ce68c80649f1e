/**
 * Reads the history of a run that earlier workflow code has written. Today's code cannot replay it,
 * so only the messages count: what the run received, sent and called. Pure.
 */
import type { temporal } from '@temporalio/proto';
import { z } from 'zod';

import { payloadValue } from '../../../activities/control/describe-workflow.ts';

export type HistoryEvent = temporal.api.history.v1.IHistoryEvent;

type Payloads = temporal.api.common.v1.IPayloads | null | undefined;

export interface Message<Given = unknown> {
  /**
   * `update` and `signal` are received, `sent` is a signal, `call` an activity, and `local` the
   * result of a local activity.
   */
  readonly kind: 'update' | 'signal' | 'sent' | 'call' | 'local';
  readonly name: string;
  readonly given: Given;
  /** The number of the message's event. */
  readonly at: number;
  readonly atMs: number;
  /** How a call has ended. Absent while it runs, and after a time-out or a cancellation. */
  end?: {
    readonly at: number;
    readonly atMs: number;
    readonly result?: unknown;
    readonly failure?: {
      readonly code: string;
      readonly reason: string;
      readonly details: unknown;
    };
  };
}

export interface EarlierRun {
  readonly workflowId: string;
  readonly type: string;
  /** The run's request, or the checkpoint or the state with which the run has continued as new. */
  readonly argument: unknown;
  readonly startedMs: number;
  /** Whether a client has started the run, and not a workflow or a schedule. */
  readonly isFromClient: boolean;
  /** Whether no workflow code has ever executed in this run. */
  readonly isUnbegun: boolean;
  readonly messages: readonly Message[];
  /** The run's code has seen the events before this event number. */
  readonly seenTo: number;
  /**
   * The last value of the run's search attribute `QuorumshiftState`, if the namespace has the
   * attribute.
   */
  readonly listed: { readonly state: unknown; readonly at: number } | null;
}

export function earlierRun(workflowId: string, events: readonly HistoryEvent[]): EarlierRun {
  const started = events[0]?.workflowExecutionStartedEventAttributes ?? {};
  const messages = new Map<number, Message>();
  let seenTo = 0;
  let listed: EarlierRun['listed'] = null;
  for (const event of events) {
    const when = { at: Number(event.eventId), atMs: msOf(event) };
    const message = messageIn(event);
    if (message !== null) messages.set(when.at, { ...message, ...when });
    const {
      activityTaskCompletedEventAttributes: done,
      activityTaskFailedEventAttributes: failed,
    } = event;
    const call = messages.get(Number((done ?? failed)?.scheduledEventId));
    if (call && done) call.end = { ...when, result: firstOf(done.result) };
    if (call && failed) call.end = { ...when, failure: failureIn(failed.failure) };
    const updated = event.workflowExecutionUpdateCompletedEventAttributes;
    if (updated?.outcome?.failure) messages.delete(Number(updated.acceptedEventId));
    const task = event.workflowTaskCompletedEventAttributes;
    if (task) seenTo = Number(task.startedEventId);
    const { searchAttributes } = event.upsertWorkflowSearchAttributesEventAttributes ?? {};
    const state = payloadValue(searchAttributes?.indexedFields?.['QuorumshiftState']);
    if (state !== null) listed = { state, at: when.at };
  }
  const isFirst = !started.continuedExecutionRunId;
  const type = started.workflowType?.name ?? '';
  return {
    workflowId,
    type,
    argument: firstOf(started.input),
    startedMs: msOf(events[0] ?? {}),
    isFromClient: isFirst && !started.parentWorkflowExecution && type !== 'scheduledFleet',
    isUnbegun: isFirst && seenTo === 0,
    messages: [...messages.values()],
    seenTo,
    listed,
  };
}

/** How Temporal's SDK describes a local activity in its marker. */
const localActivity = z.object({ activity_type: z.string() });

function messageIn(event: HistoryEvent): Pick<Message, 'kind' | 'name' | 'given'> | null {
  const of = (kind: Message['kind'], name: string | null | undefined, input: Payloads) => ({
    kind,
    name: name ?? '',
    given: firstOf(input) ?? {},
  });
  const update = event.workflowExecutionUpdateAcceptedEventAttributes?.acceptedRequest?.input;
  if (update) return of('update', update.name, update.args);
  const signal = event.workflowExecutionSignaledEventAttributes;
  if (signal) return of('signal', signal.signalName, signal.input);
  if (event.workflowExecutionCancelRequestedEventAttributes) return of('signal', 'cancel', null);
  const sent = event.signalExternalWorkflowExecutionInitiatedEventAttributes;
  if (sent) return of('sent', sent.signalName, sent.input);
  const child = event.childWorkflowExecutionStartedEventAttributes;
  if (child) return of('sent', `start ${child.workflowType?.name}`, null);
  const { data, result } = event.markerRecordedEventAttributes?.details ?? {};
  if (result)
    return of('local', localActivity.safeParse(firstOf(data)).data?.activity_type, result);
  const call = event.activityTaskScheduledEventAttributes;
  return call ? of('call', call.activityType?.name, call.input) : null;
}

function failureIn(
  failure: temporal.api.failure.v1.IFailure | null | undefined,
): NonNullable<NonNullable<Message['end']>['failure']> {
  const { type, details } = failure?.applicationFailureInfo ?? {};
  return { code: type ?? '', reason: failure?.message ?? '', details: firstOf(details) };
}

function firstOf(given: Payloads): unknown {
  return payloadValue(given?.payloads?.[0]);
}

function msOf({ eventTime }: HistoryEvent): number {
  return Number(eventTime?.seconds ?? 0) * 1000 + Math.floor((eventTime?.nanos ?? 0) / 1e6);
}

/** The messages of this kind, oldest first. Without names, all of them. */
export function messagesOf(
  { messages }: EarlierRun,
  kind: Message['kind'],
  ...names: readonly string[]
): Message[] {
  return messages.filter(
    (one) => one.kind === kind && (names.length === 0 || names.includes(one.name)),
  );
}

/** @throws if a payload does not fit the schema */
export function parsed<Given>(schema: z.ZodType<Given>, all: readonly Message[]): Message<Given>[] {
  return all.map((one) => ({ ...one, given: schema.parse(one.given) }));
}

/** The results of the calls that have succeeded. @throws if one does not fit the schema */
export function resultsOf<Result>(schema: z.ZodType<Result>, calls: readonly Message[]): Result[] {
  return calls.filter(hasSucceeded).map(({ end }) => schema.parse(end?.result));
}

/** The number of the last message's event; 0 if there is none. */
export function lastAt(messages: readonly Message[]): number {
  return messages.at(-1)?.at ?? 0;
}

export function hasSucceeded({ end }: Message): boolean {
  return end !== undefined && end.failure === undefined;
}
