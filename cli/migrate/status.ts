/** `migrate --status`. It only reads the machines, so it works beside a running command. */
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { jobSchema, type MemberRecord } from '../../remote/contract.ts';
import { Logins } from '../../remote/logins.ts';
import { valuesOf } from '../../remote/machine-obstacles.ts';
import { statusScript } from '../../remote/machine-scripts.ts';
import type { Destination, SudoPassword } from '../../remote/root-shell.ts';
import { shellSteps } from '../../remote/waits.ts';
import { oneLine, print } from '../text/output.ts';
import { destinationsOf, firstDestination, type MigrateOptions } from './options.ts';
import { Display } from './text/display.ts';
import { progressTable } from './text/progress-text.ts';
import { memberResults } from './text/result-text.ts';

export async function showStatus(options: MigrateOptions, password: SudoPassword): Promise<void> {
  const { say } = new Display(process.stderr);
  const read = (destination: Destination): ReturnType<Logins['run']> =>
    new Logins(destination, { password, say }).run(statusScript, shellSteps.status);
  const asked = firstDestination(options);
  const machine = asked ?? 'this machine';
  const first = await read(asked);
  const [text] = valuesOf(first.output, 'job');
  if (first.reason !== null)
    throw fail(text === undefined ? 'migrate.unreachable' : 'migrate.refused', {
      machine,
      reason: first.reason,
    });
  if (text === undefined)
    return print(
      options.output,
      { t: 'migrate', outcome: 'none' },
      () => `No migration is open on ${machine}.`,
    );
  const job = jobSchema.parse(JSON.parse(text));
  const { cluster, rolloutId, members } = job.rollout;
  const recordsIn = (output: string): MemberRecord[] =>
    valuesOf(output, 'record').map((line) => JSON.parse(line) as MemberRecord);
  const records = recordsIn(first.output);
  const unread = (): typeof members =>
    members.filter(({ member }) => !records.some((one) => one.member === member));
  const isEarlier = job.site === undefined;
  const problems: string[] = [];
  for (const [host, destination] of destinationsOf(options, job.addresses)) {
    if (isEarlier || !unread().some((one) => one.host === host)) continue;
    const { output, reason } =
      destination === null
        ? { output: '', reason: 'add --ssh to read it' }
        : await read(destination);
    records.push(...recordsIn(output));
    if (reason !== null) problems.push(`${destination ?? host}: ${reason}`);
  }
  const servers = { records, unreachable: unread().map(({ member }) => member), problems };
  const isFollowed = valuesOf(first.output, 'followed').includes('true');
  const { goal, operator, isRollingBack } = job;
  const status = {
    cluster,
    rolloutId,
    outcome: 'open',
    goal,
    operator,
    isRollingBack,
    isFollowed,
    problems,
  };
  const next = isFollowed
    ? 'A command is following it now.'
    : 'No command is running, so no probes run. Run "migrate" again to continue.';
  const lines = [
    oneLine(
      `"migrate ${goal}" of ${operator} is ${isRollingBack ? 'rolling back' : 'open'} (${rolloutId}).`,
    ),
    ...(isEarlier
      ? [
          'Its agents are of an earlier release, and report no status. Run "migrate" again to upgrade them and continue.',
        ]
      : ['', progressTable({ ...servers, job, report: null }), ...problems, next]),
  ];
  print(options.output, { t: 'migrate', ...status, members: memberResults(job, servers) }, () =>
    lines.join('\n'),
  );
  if (problems.length > 0) process.exitCode = exitCodes.unreachable;
}
