/** Checks that the steps which a status advises parse, and that the runs would accept them now. */
import { ApplicationFailure } from '@temporalio/common';

import { withLiveAccounts } from '../../client/resume/source-facts.ts';
import { messageOf } from '../../core/errors.ts';
import { ownSituation } from '../../core/situation/situation.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
import { replicaView } from '../../core/view/replica-view.ts';
import type { RunView, Wait } from '../../core/view/run-view.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../workflows/messages.ts';
import { parseCommand } from '../cli/command-parser.ts';
import { plainResumes } from '../setup/plain-resumes.ts';
import type { Server } from './temporal/server.ts';
import type { Message } from './temporal/workflow-run.ts';

type Status = MigrationStatus | ClusterStatus | FleetStatus;

/** A request that a remedy names without a command, which is then meant for the run itself. */
const bareRequest = new RegExp(
  '(?:^|[,;] |\\b(?:[Oo]r|[Tt]hen|and) )(resume|finalize|roll back|abandon)\\b' +
    '(?! it| one| with "q)(?: with "(--[^"]+)")?',
  'g',
);

export function checkNextSteps(server: Server, workflowId: string, status: Status): void {
  // It is recording its end.
  if (status.actions.length === 0) return;
  const { view, ofMembers } = printed(server, status);
  const advice = [view.next, ...[view.waiting, ...ofMembers].map((wait) => wait?.remedy)];
  for (const command of plainResumes(advice.join('\n')))
    server.world.violate('a status advises a plain resume', command);
  const [, kind = '', subject] = /^(?:replica|(\w+))\/(.*)/.exec(workflowId) ?? [];
  const remedies = [view.waiting, ...ofMembers].map(unconditionalRemedy).join('\n');
  const quoted = [...`"${view.next}" ${remedies}`.matchAll(/"quorumshift ([^"]+)"/g)];
  const bare = [...unconditionalRemedy(view.waiting).matchAll(bareRequest)].map(
    ([, request = '', option = '']) => `${kind} ${request.replace(' ', '')} ${subject} ${option}`,
  );
  for (const line of [...quoted.map(([, one = '']) => one), ...bare].flatMap(choicesOf)) {
    try {
      validate(server, line);
    } catch (error) {
      const rule = error instanceof ApplicationFailure ? 'is refused' : 'does not parse';
      server.world.violate(
        `an advised command ${rule}`,
        `${line}: ${messageOf(error)} (${remedies})`,
      );
    }
  }
}

/** Omits the sentences that depend on what only the operator knows. */
function unconditionalRemedy(wait: Wait | null): string {
  return wait?.remedy.replaceAll(/\bIf [^.]*\./g, '') ?? '';
}

/** The view that the status command prints, and the waits in its tree. */
export function printed(
  server: Server,
  status: Status,
): { view: RunView; ofMembers: (Wait | null)[] } {
  if ('input' in status) return { view: replicaView(migrationReport(status)), ofMembers: [] };
  if ('waves' in status)
    return { view: fleetView(situated({ run: 'running', status })), ofMembers: [] };
  const migrations = status.members
    .flatMap(
      ({ member }) => migrationOf(server, `replica/${status.rollout.cluster}/${member}`) ?? [],
    )
    .map(migrationReport);
  const report = { run: 'running', status, migrations };
  const view = clusterView(situated(report, withLiveAccounts(report)));
  return { view, ofMembers: view.members.map(({ waiting }) => waiting) };
}

function migrationOf(server: Server, workflowId: string): MigrationStatus | undefined {
  if (!server.isRunning(workflowId)) return undefined;
  return server.runOf(workflowId)?.query('status') as MigrationStatus | undefined;
}

export function migrationReport(status: MigrationStatus) {
  return situated({ run: 'running', status, replica: status.input.replica, progress: null });
}

export function situated<Report extends { readonly status: Status }>(
  report: Report,
  accounts = report.status.accounts,
): Report {
  return accounts?.[0]?.holds ? { ...report, situation: ownSituation(accounts) } : report;
}

/** Expands `accept kv/n1 <source-lost|target-lost>`. */
function choicesOf(line: string): string[] {
  const [, start, losses] = /^(accept \S+) <(.*)>$/.exec(line) ?? [];
  return losses?.split('|').map((loss) => `${start} ${loss}`) ?? [line];
}

/** Runs the validators of the updates that the command would send. */
export function validate(server: Server, line: string): void {
  const { workflowId, messages } = updatesOf(server, line);
  if (!server.isRunning(workflowId)) return;
  try {
    for (const message of messages) server.runOf(workflowId)?.validate(message);
  } catch (error) {
    // It has just ended, and its last report is on its way.
    if (messageOf(error).includes('it is recording its outcome')) return;
    // Somebody else has just continued it.
    if (line.endsWith('--if-interrupted') && messageOf(error).includes('still loading')) return;
    // That is its purpose, if the hold has changed since the run's last report.
    const isOvertaken = error instanceof ApplicationFailure && error.type === 'run.held';
    if (!isOvertaken || server.world.nowMs > server.heldMs + 600_000) throw error;
  }
}

/** The updates that a command sends. */
export function updatesOf(
  server: Server,
  line: string,
): { workflowId: string; messages: Message[] } {
  const { name, args, options } = parseCommand(line);
  const [request = '', kind = 'replica'] = name.split(' ').toReversed();
  const [subject, named = null] = args;
  const workflowId = `${kind}/${subject}`;
  const proof = migrationOf(server, workflowId)?.view?.proof;
  const given = {
    member: named,
    cluster: named,
    loss: named,
    ...options,
    ...proof,
    digest: options['proof'],
  };
  const updates: Readonly<Record<string, string>> = {
    finalize: 'complete',
    ...(kind === 'replica' && { approve: 'approveCutover' }),
    ...('cancel' in options && { rollback: 'cancelRollback' }),
  };
  const messages: Message[] = [{ name: updates[request] ?? request, given }];
  if ('allow' in options) messages.push({ name: 'allow', given });
  return { workflowId, messages };
}
