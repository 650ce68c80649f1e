/**
 * The requests of `migrate` that may meet an abandon, or a rollback of one server, which its
 * operator has requested on the page. `migrate` undoes such a decision only after a question or
 * `--lift` (OPS-16).
 */
import type { ClusterClient } from '../../client/temporal/cluster-client.ts';
import type { MigrationClient } from '../../client/temporal/migration-client.ts';
import { idsOf, type Decision } from '../../core/decisions/decision.ts';
import { hasCode } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { standingText } from '../../core/situation/sentences.ts';
import type { Situation } from '../../core/situation/situation.ts';

export interface Consent {
  /** The ids of `--lift`. */
  readonly lift?: readonly string[] | undefined;
  /** Asks the operator a question. Null without a terminal. */
  readonly confirm: ((question: string) => Promise<boolean>) | null;
  readonly say: (text: string) => void;
}

export interface Undoing extends Consent {
  readonly cluster: string;
  readonly skipped?: readonly string[] | undefined;
  readonly client: ClusterClient;
  readonly migrations: MigrationClient;
}

/** @param what says who has decided what */
export async function mayUndo(
  { lift = [], confirm, say }: Consent,
  what: string,
  ids: readonly string[],
): Promise<boolean> {
  const isNamed = ids.every((id) => lift.includes(id));
  if (isNamed || (await confirm?.(`${what}. Undo that, and continue?`)) === true) {
    say(`continuing, although ${what}`);
    return true;
  }
  say(`${what}; to undo that, run this command again with --lift ${ids.join(',')}`);
  return false;
}

/** The decisions about members that keep a rollout from going in this direction. */
export function obstaclesIn(
  { holds, decided = [] }: Pick<Situation, 'holds' | 'decided'>,
  { isBack, skipped = [] }: Pick<Undoing, 'skipped'> & { readonly isBack: boolean },
): Decision[] {
  return [
    ...holds.filter(({ kind }) => kind === 'abandoned'),
    ...decided.filter(({ command }) => command !== undefined && !isBack),
  ].filter(({ subject }) => {
    const [kind, , member = ''] = subject.split('/');
    return kind === 'replica' && !skipped.includes(member);
  });
}

/** @returns false if the rollout or a member stays abandoned */
export async function startUndoing(run: Undoing, start: () => Promise<unknown>): Promise<boolean> {
  try {
    await start();
  } catch (error) {
    if (!hasCode(error, 'run.abandoned')) throw error;
    const lift = error.details['lift']?.split(',') ?? [];
    if (!(await mayUndo(run, error.details['actual'] ?? '', lift))) return false;
    await run.client.resume(run.cluster, { lift });
  }
  return true;
}

/** Ends the obstacles of a running rollout. @returns false if they stay */
export async function undoObstacles(run: Undoing, isBack: boolean): Promise<boolean> {
  const { client, migrations, cluster, skipped } = run;
  const { situation = { holds: [] } } = await client.status(cluster);
  const obstacles = obstaclesIn(situation, { isBack, skipped });
  if (obstacles.length === 0) return true;
  const what = obstacles.map((one) => standingText(one)).join('; ');
  if (!(await mayUndo(run, what, idsOf(obstacles)))) return false;
  for (const { id, kind, subject } of obstacles) {
    if (kind === 'rolled-back') await client.resume(cluster, { lift: [id] });
    else await migrations.resume(parseReplica(subjectText(subject)), { lift: [id] });
  }
  return true;
}
