/**
 * Reads a migration's status without Temporal's client, which takes several times as long to load
 * as the rest of the command takes to run. Field numbers are from
 * https://github.com/temporalio/api.
 */
import type { SecureClientSessionOptions } from 'node:http2';

import type { StepProgress } from '../../../activities/contract.ts';
import { replicaWorkflowId, type ReplicaName } from '../../../core/ids.ts';
import { ownSituation } from '../../../core/situation/situation.ts';
import { isStoreCall } from '../../../core/temporal/store-call.ts';
import { currentProgress } from '../../../core/temporal/stalled-progress.ts';
import { failureMessage } from '../../../core/temporal/failure-size.ts';
import { runStateByNumber } from '../../../core/temporal/run-state.ts';
import { mayBeInterrupted } from '../../../core/view/interruption.ts';
import { sinceFirstStart } from '../../../core/view/situation-view.ts';
import { bytesField, textField } from '../../../storage/braft-payloads/protobuf.ts';
import { connectConfig } from '../../../worker/temporal/connect-config.ts';
import { requireListening } from '../../../worker/temporal/require-listening.ts';
import { unanswered, type TemporalTarget } from '../../../worker/temporal/temporal-target.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import type { MigrationReport } from '../../migrations.ts';
import type { AttemptReport } from '../attempt-report.ts';
import { GrpcSession } from './grpc-session.ts';
import { quickFreezes, type Call } from './quick-freezes.ts';
import { payloadValue, ReceivedMessage } from './received-message.ts';

const service = '/temporal.api.workflowservice.v1.WorkflowService';

/**
 * How long to wait for a status. If a workflow does not answer within this time, Temporal's client
 * finds out why.
 */
const answerWithinMs = 2_000;

/** `temporal.api.enums.v1.PendingActivityState`: no worker has it now. */
const scheduledState = 1;

/**
 * Returns null if Temporal's client is needed. That client knows about proxies, why a run failed,
 * what a refusal means, and why a query has no answer.
 * @throws `temporal.unavailable`
 */
export async function quickStatus(
  replica: ReplicaName,
  { address, namespace }: TemporalTarget,
  connectWithinMs: number,
): Promise<MigrationReport | null> {
  if (!(await requireListening(address))) return null;
  const session = await openSession(address, connectWithinMs);
  if (session === null) return null;
  const { metadata, apiKey, tls } = connectConfig().connectionOptions;
  const authority = typeof tls === 'object' ? tls?.serverNameOverride : undefined;
  const headers = {
    ...metadata,
    ...(typeof apiKey === 'string' && { authorization: `Bearer ${apiKey}` }),
    ...(authority && { ':authority': authority }),
    'temporal-namespace': namespace,
  };
  const own = replicaWorkflowId(replica);
  const call: Call = async (method, ...fields) => {
    const message = Buffer.concat([textField(1, namespace), ...fields]);
    const path = `${service}/${method}`;
    const answer = await session.call({ path, message, headers, withinMs: answerWithinMs });
    return answer && new ReceivedMessage(answer);
  };
  const ask: (method: string, workflowId: string, ...fields: Buffer[]) => ReturnType<Call> = (
    method,
    workflowId,
    ...fields
  ) => call(method, bytesField(2, textField(1, workflowId)), ...fields);
  try {
    const [run, status] = await Promise.all([
      ask('DescribeWorkflowExecution', own),
      ask('QueryWorkflow', own, bytesField(3, textField(1, 'status'))),
    ]);
    const report = run && status && reportOf(replica, run, status);
    const parent = report?.run === 'running' ? report.status?.accounts?.[0]?.parent : undefined;
    if (parent !== undefined) {
      const info = (await ask('DescribeWorkflowExecution', parent))?.message(2);
      if (runStateByNumber(info?.number(5)) !== 'running') return null;
    }
    const whole = report && withSituation(report);
    if (whole?.run !== 'running') return whole;
    return { ...whole, ...(await quickFreezes(call, replica.cluster)) };
  } finally {
    session.close();
  }
}

/** Returns null if the situation depends on the store, a parent or the machine. */
function withSituation(report: MigrationReport): MigrationReport | null {
  const accounts = report.status?.accounts ?? [];
  const isWhole = accounts.every(({ holds, ask }) => holds?.length === 0 && ask === undefined);
  if (!isWhole || mayBeInterrupted(report) || report.progress?.isPausedLocally) return null;
  const isKnown = report.run === 'running' && accounts.length > 0;
  const situation = isKnown && { situation: ownSituation(accounts) };
  return sinceFirstStart({ ...report, ...situation }, accounts[0]?.startedMs);
}

/** Returns null if a server is listening but this client cannot talk to it. */
async function openSession(address: string, withinMs: number): Promise<GrpcSession | null> {
  const { tls } = connectConfig().connectionOptions;
  const url = `${tls ? 'https' : 'http'}://${address}`;
  try {
    return await GrpcSession.open(url, { withinMs, tls: tlsOptions(tls) });
  } catch (error) {
    if (error instanceof Error && error.name === 'AbortError') throw unanswered(address, withinMs);
    return null;
  }
}

type Tls = ReturnType<typeof connectConfig>['connectionOptions']['tls'];

function tlsOptions(tls: Tls): SecureClientSessionOptions {
  if (typeof tls !== 'object' || tls === null) return {};
  const { serverNameOverride, serverRootCACertificate, clientCertPair } = tls;
  return {
    ...(serverNameOverride && { servername: serverNameOverride }),
    ...(serverRootCACertificate && { ca: Buffer.from(serverRootCACertificate) }),
    ...(clientCertPair && {
      cert: Buffer.from(clientCertPair.crt),
      key: Buffer.from(clientCertPair.key),
    }),
  };
}

/** Builds the report from a `DescribeWorkflowExecutionResponse` and a `QueryWorkflowResponse`. */
function reportOf(
  replica: ReplicaName,
  described: ReceivedMessage,
  answer: ReceivedMessage,
): MigrationReport | null {
  const info = described.message(2);
  const startedAt = info?.time(3) ?? null;
  const run = runStateByNumber(info?.number(5));
  if (info === null || startedAt === null || run === 'failed') return null;
  const status = payloadValue(answer.message(1)?.message(1)) as MigrationStatus | null;
  if (status === null) return null;
  const pending =
    described.messages(3).find((one) => !isStoreCall(one.message(2)?.text(1))) ?? null;
  const progress = payloadValue(pending?.message(4)?.message(1)) as StepProgress | null;
  const attempt = pending && attemptOf(pending);
  return {
    replica,
    migrationId: payloadValue(info.message(10)?.entry(1, 'migrationId')) as string | null,
    run,
    startedAt,
    closedAt: info.time(4),
    status,
    unanswered: null,
    outcome: run === 'completed' ? status.outcome : null,
    progress: currentProgress(progress, { attempt, nowMs: Date.now() }),
    attempt,
    failure: null,
  };
}

/** Builds the report from a `PendingActivityInfo`. */
function attemptOf(pending: ReceivedMessage): AttemptReport {
  const failure = pending.message(11);
  return {
    step: pending.message(2)?.text(1) ?? '?',
    number: pending.number(7),
    taken: pending.number(3) !== scheduledState,
    scheduledAt: pending.time(9),
    heartbeatAt: pending.time(5),
    lastFailure: failureMessage(failure?.text(1), failure?.message(4)?.text(1)),
  };
}
