/** Steering: `list`, `pause`, `resume`, `approve`, `throttle`, `rollback`, … */
import type { Migrations } from '../../client/migrations.ts';
import { idIn, migrationSubject } from '../../client/run-names.ts';
import { exitCodes } from '../../core/error-codes/definition.ts';
import { fail } from '../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Loss } from '../../core/migration/losses.ts';
import type { Override } from '../../core/migration/overrides.ts';
import { decisionIn } from '../../core/migration/step-facts.ts';
import { formOf, type ResumeForm } from '../../core/situation/commands.ts';
import type { Accepted, MigrationStatus } from '../../workflows/messages.ts';
import { withMigrations, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import { keepWithoutTemporal } from '../connection/local-store.ts';
import { storeOf } from '../connection/machine-record.ts';
import { confirmName } from '../options/confirm-name.ts';
import { defaultHostSocket, print } from '../text/output.ts';
import {
  acceptedText,
  resumeExitCode,
  rollbackText,
  withDurability,
} from '../text/request-text.ts';
import { printRuns } from '../text/run-list.ts';
import { goals, untilRunning, type Goal, type WaitOptions } from '../watch/after-request.ts';
import { finalizePatienceMs, requireNotRefused } from '../watch/machine-refusal.ts';
import { announceRollback } from '../watch/rollback-plan.ts';
import { withOverrides } from '../watch/with-overrides.ts';

interface OperateOptions extends ConnectionOptions, WaitOptions, ResumeForm {
  readonly reason?: string;
  readonly proof?: string;
  readonly yes?: boolean;
  readonly allow?: readonly Override[];
  readonly fromRecord?: boolean;
  readonly local?: boolean;
  readonly cancel?: boolean;
  readonly stateDir: string;
  readonly limit: number;
  readonly machineLost?: string;
}

export async function repair(text: string, options: OperateOptions): Promise<void> {
  const store = storeOf(parseReplica(text), options.stateDir);
  const found = await store.repair(identity());
  print(options.output, { t: found }, () =>
    found === 'sound'
      ? `the record of ${text} is readable and needs no repair`
      : `restored the record of ${text}; see: quorumshift status --local ${text}`,
  );
}

function abandonReason({ machineLost, reason }: OperateOptions): string {
  return machineLost === undefined ? (reason ?? 'operator') : `machine lost: ${machineLost}`;
}

type Steering = (
  client: Migrations,
  replica: ReplicaName,
  options: OperateOptions,
) => Promise<Accepted>;

function steer(call: Steering, goal?: Goal) {
  return async (text: string, options: OperateOptions): Promise<void> => {
    const replica = parseReplica(text);
    const accepted = await withMigrations(options, (client) => call(client, replica, options));
    print(options.output, { t: 'accepted', ...accepted }, () => acceptedText(accepted));
    process.exitCode = resumeExitCode(accepted, options);
    if (goal !== undefined && process.exitCode === exitCodes.ok)
      await follow(text, accepted, { ...goal, ...options });
  };
}

/**
 * Wraps a decision that the machine may refuse, and waits to see whether it does.
 * @param isPending true until the machine has the decision
 */
function confirmed(
  call: Steering,
  isPending: (status: MigrationStatus) => boolean,
  { isFinalize = false } = {},
): Steering {
  return async (client, replica, options) => {
    const accepted = await call(client, replica, options);
    await requireNotRefused(
      async () => {
        const { status } = await client.status({ replica, migrationId: idIn(accepted) });
        const isAtWork = status?.waiting === null && status.outcome === null;
        return {
          waits: [status?.waiting],
          isPending: status === null || (isAtWork && isPending(status)),
          // Any failure counts as a refusal of a finalize, because the finalize has not happened.
          refusal: isFinalize && status?.waiting?.kind === 'failed' ? status.waiting : undefined,
        };
      },
      isFinalize ? finalizePatienceMs : undefined,
    );
    return accepted;
  };
}

/** With `--wait`, follows the migration that has accepted a request. */
async function follow(text: string, accepted: Accepted, options: OperateOptions): Promise<void> {
  if (options.wait !== true) return;
  const { watchReplica } = await import('./status.ts');
  const run = { replica: parseReplica(text), migrationId: idIn(accepted) };
  const watching = { ...options, socket: defaultHostSocket };
  await withMigrations(options, async (client) => {
    if (accepted.continued) await untilRunning(() => client.status(run));
    await watchReplica(client, run, watching);
  });
}

export async function list(options: OperateOptions): Promise<void> {
  const found = await withMigrations(options, (client) => client.list({ limit: options.limit }));
  printRuns(options.output, found, {
    what: 'migrations',
    subject: 'replica',
    names: ({ replica, migrationId }) => [replicaText(replica), migrationId],
  });
}

export async function resume(text: string, options: OperateOptions): Promise<void> {
  if (options.local === true) return (await import('./local-pause.ts')).resumeHere(text, options);
  const { allow } = options;
  if (options.fromRecord !== true) {
    const call: Steering = (client, replica) =>
      withOverrides({
        allow: allow && (() => client.allow(replica, allow)),
        isInterrupted: async () => (await client.status(replica)).interruption !== undefined,
        send: () => client.resume(replica, formOf(options)),
      });
    return steer(call, goals.resume)(text, options);
  }
  const { resumeFromRecord } = await import('./from-record.ts');
  const adopted = await resumeFromRecord(text, options);
  if (allow !== undefined)
    await withMigrations(options, (client) => client.allow(parseReplica(text), allow));
  await follow(text, adopted, { ...goals.resume, ...options });
}

export async function rollback(text: string, options: OperateOptions): Promise<void> {
  if (options.fromRecord === true) {
    const { rollbackFromRecord } = await import('./from-record.ts');
    return follow(text, await rollbackFromRecord(text, options), { ...goals.rollback, ...options });
  }
  if (options.lift !== undefined)
    throw fail('usage.invalid', { reason: 'a rollback takes --lift only with --from-record' });
  const { reason = 'operator' } = options;
  const replica = parseReplica(text);
  const cancel = options.cancel === true;
  if (!cancel && !(await announceRollback('replica', text, options))) return;
  const call = confirmed(
    (client) =>
      cancel ? client.cancelRollback(replica, reason) : client.rollback(replica, reason),
    ({ view }) => view?.rollingBack === cancel,
  );
  const accepted = await withMigrations(options, (client) => call(client, replica, options));
  print(options.output, { t: 'accepted', ...accepted }, () =>
    rollbackText(text, { ...accepted, goes: cancel ? 'forward again' : 'back' }),
  );
  await follow(text, accepted, { ...(cancel ? goals.resume : goals.rollback), ...options });
}

export async function approve(text: string, options: OperateOptions): Promise<void> {
  const replica = parseReplica(text);
  const digest = options.proof ?? '';
  const accepted = await withMigrations(options, async (client) => {
    const { status: known } = await client.status(replica);
    const generation = known?.view?.proof?.generation ?? 0;
    const call = () => client.approve(replica, { digest, generation });
    return confirmed(call, ({ phase }) => phase === 'swap')(client, replica, options);
  });
  print(options.output, { t: 'accepted', ...accepted, proof: digest }, () =>
    withDurability(`approved proof ${digest}`, accepted),
  );
}

export async function throttle(
  text: string,
  bytesPerSecond: number | null,
  options: OperateOptions,
): Promise<void> {
  await steer((client, replica) => client.throttle(replica, bytesPerSecond))(text, options);
}

export async function accept(text: string, loss: Loss, options: OperateOptions): Promise<void> {
  const { reason = 'operator' } = options;
  const call: Steering = (client, replica) => client.accept(replica, { loss, reason });
  const isPending = ({ results }: MigrationStatus) =>
    !results.some((result) => decisionIn(result)?.accepted === loss);
  await steer(confirmed(call, isPending))(text, options);
}

export async function finalize(text: string, options: OperateOptions): Promise<void> {
  if (options.yes !== true) await confirmName(text);
  const call: Steering = async (client, replica, { allow }) => {
    if (allow !== undefined) await client.allow(replica, allow);
    return client.finalize(replica);
  };
  await steer(
    confirmed(call, () => true, { isFinalize: true }),
    goals.finalize,
  )(text, options);
}

export async function pause(text: string, options: OperateOptions): Promise<void> {
  if (options.local === true) return (await import('./local-pause.ts')).pauseHere(text, options);
  await steer((client, replica, { reason }) => client.pause(replica, { reason }))(
    text,
    options,
  ).catch((failure: unknown) => {
    const subject = migrationSubject(parseReplica(text));
    return keepWithoutTemporal(failure, { subject, kind: 'paused' }, options);
  });
}

export const abandon = steer((client, replica, options) =>
  client.abandon(replica, abandonReason(options)),
);

export function passGate(text: string, gate: string, options: OperateOptions): Promise<void> {
  const pass = { gate, reason: options.reason ?? '' };
  return steer((client, replica) => client.passGate(replica, pass))(text, options);
}
