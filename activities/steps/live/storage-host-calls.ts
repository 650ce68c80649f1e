/** Calls of a live migration's steps to the machine's storage host, over its admin socket. */
import { fail, hasCode } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { MigrationMode } from '../../../core/phases.ts';
import type { Progress, ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import { AdminClient, type Asked } from '../../../host/protocol/admin-client.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { urisNow } from '../../../storage/binding/fences/parking.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { heldTag } from '../../../storage/binding/record/holder-file.ts';
import type { InstanceUris } from '../../../storage/contracts.ts';
import { missingEntries } from '../../../storage/state-judge.ts';
import { recordStore, type AgentContext } from '../../agent-context.ts';
import { underControl } from '../../step-runner/bulk-work.ts';
import type { Step } from '../../step-runner/step.ts';

/**
 * Chooses the migration's mode. Live is the default if a storage host has ever served the replica:
 * its `lock` file shows that. So a storage host that is briefly down does not turn the migration
 * into a stopped one.
 */
export async function modeOf(
  context: AgentContext,
  input: Pick<MigrationInput, 'replica' | 'mode'>,
): Promise<MigrationMode> {
  if (input.mode !== null) return input.mode;
  const { files, directory } = recordStore(context, input);
  return (await files.stat(directory.lock)) === null ? 'stopped' : 'live';
}

/** Asks the storage host about a replica. @throws `host.unreachable`, `session.unknown-replica` */
export function hostStatus({ config }: AgentContext, replica: ReplicaName): Promise<ReplicaStatus> {
  return AdminClient.use({ socket: config.hostAdminSocket }, (client) =>
    client.show(replicaText(replica)),
  );
}

export type StatusSource = () => Promise<ReplicaStatus>;

/** Lets several checks share one {@link hostStatus}, which is requested at its first use. */
export function sharedStatus(context: AgentContext, replica: ReplicaName): StatusSource {
  let status: Promise<ReplicaStatus> | undefined;
  return () => (status ??= hostStatus(context, replica));
}

/**
 * Checks that the storage host serves the replica from the source, without a mirror beside a target
 * of this migration.
 * @throws `host.unreachable`, `session.unknown-replica`, and an Error that describes any other
 *   mismatch
 */
export async function requireServed(
  context: AgentContext,
  input: MigrationInput,
): Promise<ReplicaStatus> {
  const status = await hostStatus(context, input.replica);
  const { refusal, mirror, former, withProcess } = status;
  // The process hands the replica over when the migration begins.
  if (withProcess) return status;
  if (refusal !== '') throw new Error(`it refuses the replica: ${refusal}`);
  if (mirror !== undefined && mirror.logUri !== input.target.log) {
    const { migration } = (await recordStore(context, input).read()) ?? {};
    const advice = migration
      ? `finalize or roll back migration ${migration.id}, which needs it`
      : '"replica drop" removes it';
    throw new Error(`${mirror.logUri} is its mirror; ${advice}`);
  }
  if (former !== undefined)
    throw new Error(`${former.logUri} was detached; "replica drop" deletes it`);
  return status;
}

/** How many times a snapshot that is being published may appear to belong to another process. */
const looksAtSnapshots = 3;

/**
 * Checks that the storage host has the snapshot that the log follows, and that no other process
 * writes its own there.
 * @throws `snapshot.kept-elsewhere`
 */
export async function requireHostedSnapshots(
  context: AgentContext,
  input: MigrationInput,
): Promise<string> {
  const { files, families } = context;
  const replica = replicaText(input.replica);
  for (let look = 1; ; look += 1) {
    const { firstIndex, snapshotIndex, withProcess } = await requireServed(context, input);
    if (withProcess) return 'its process owns them, and hands them over';
    const cut = { firstIndex, term: 0n, snapshotIndex };
    const missing = input.source.snapshot === '' ? null : missingEntries(cut);
    const newer = await families
      .familyOf(input.source)
      .newerSnapshot?.(await servedSource(context, input), snapshotIndex, { files });
    const found = newer ? [`another process has written ${newer}`] : missing;
    if (found === null) return snapshotIndex === 0n ? 'none' : `to ${snapshotIndex}`;
    if (look < looksAtSnapshots) continue;
    const actual = found.join('; ');
    throw fail('snapshot.kept-elsewhere', { action: 'migrate', replica, actual });
  }
}

/**
 * Calls with the step's fencing token, so a late attempt changes nothing there either (OPS-5).
 * @throws `host.unreachable`, `record.superseded`, and what the call throws
 */
export function askHost<Result>(
  step: Step,
  work: (client: AdminClient, asked: Asked) => Promise<Result>,
): Promise<Result> {
  const { context, request, attempt, phase } = step;
  const { migrationId, lease, step: number } = request;
  const claim = { migrationId, phase, lease, step: number, attempt: attempt.attempt };
  const caller = { by: `migration ${migrationId}`, claim };
  const { hostAdminSocket: socket } = context.config;
  return AdminClient.use({ socket, signal: attempt.signal }, (client) =>
    work(client, { replica: replicaText(request.replica), caller }),
  );
}

/**
 * Requests a copy or a comparison, with progress. The storage host reads the control file itself.
 */
export function askForBulk<Result>(
  step: Step,
  work: (
    client: AdminClient,
    asked: Asked,
    onProgress: (progress: Progress) => void,
  ) => Promise<Result>,
): Promise<Result> {
  // The storage host counts the entries, and their bytes do not follow from those moved so far.
  return underControl(step, { bytesTotal: 0 }, ({ onProgress }) =>
    askHost(step, (client, asked) =>
      work(client, asked, ({ phase, ...counts }) => {
        const entriesDone = Number(counts.entriesDone);
        const entriesTotal = Number(counts.entriesTotal);
        const bytesDone = Number(counts.bytesDone);
        const known = phase === 'log' || phase === 'snapshot' ? phase : 'done';
        onProgress?.({ phase: known, entriesDone, entriesTotal, bytesDone });
      }),
    ),
  );
}

/** Whether dual write has ended because the storage host detached a failed mirror (DUAL-8). */
export async function hasLostMirror({ store }: Step): Promise<boolean> {
  return (await store.read())?.mirror?.stage !== 'dual';
}

/** Runs `work`. If it fails because the mirror was detached meanwhile, the step has not failed. */
export async function unlessLost(step: Step, work: () => Promise<StepEnding>): Promise<StepEnding> {
  if (await hasLostMirror(step)) return lostEnding();
  try {
    return await work();
  } catch (error) {
    if (hasCode(error, 'record.superseded') || !(await hasLostMirror(step))) throw error;
    return lostEnding();
  }
}

function lostEnding(): StepEnding {
  return { outcome: 'lost', info: { reason: 'the mirror failed and was detached' } };
}

/**
 * Where the source's files are. After a handover they stay behind the storage host's fences until
 * the process takes them back, also if that migration was rolled back.
 */
export async function servedSource(
  context: AgentContext,
  input: MigrationInput,
): Promise<InstanceUris> {
  const primary = (await recordStore(context, input).read())?.primary;
  return primary?.parkedTag === heldTag ? urisNow(context.families, primary) : input.source;
}
