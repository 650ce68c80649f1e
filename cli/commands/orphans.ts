/** `quorumshift orphans`: migrations and rollouts that have no workflow. */
import pLimit from 'p-limit';

import type { ControlPlane } from '../../client/control-plane.ts';
import { namingCommand } from '../../client/resume/abandoned-run.ts';
import { ClusterClient } from '../../client/temporal/cluster-client.ts';
import { FleetClient } from '../../client/temporal/fleet-client.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { recordedInput } from '../../client/temporal/orphaned-migrations.ts';
import { orphanedRuns } from '../../client/temporal/orphaned-runs.ts';
import { readInventory } from '../../control/inventory/inventory-file.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail, QuorumshiftError } from '../../core/errors.ts';
import { parseReplica, replicaText, rolloutIdOf } from '../../core/ids.ts';
import { resumeCommand, subjectText, type ResumeForm } from '../../core/situation/commands.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import { abandonsToUndo, isAbove, type Situation } from '../../core/situation/situation.ts';
import type { Orphans } from '../../schemas/http/orphans.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { withTemporal } from '../options/temporal-options.ts';
import { oneLine, print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

interface OrphansOptions extends ConnectionOptions {
  readonly inventory?: string;
  readonly host?: string;
  readonly resume?: boolean;
  readonly lift?: readonly string[];
  readonly output: OutputFormat;
}

type Orphan = Orphans['orphans'][number];

/** What the command needs of the API, or of Temporal. */
interface Plane extends Pick<ControlPlane, 'clusters' | 'fleets'> {
  readonly found: Orphans;
  resumeMigration(orphan: Orphan): Promise<unknown>;
}

/** `remedy` says why the run was not resumed. */
type Handled<Run> = Run & { readonly resumed: boolean; readonly remedy: string | null };

interface Outcome {
  readonly rollouts: readonly Handled<Orphans['rollouts'][number]>[];
  readonly orphans: readonly Handled<Orphan>[];
  readonly problems: readonly string[];
}

const startedAtOnce = 8;

/** This form of resume lifts no hold. */
const form: ResumeForm = { ifInterrupted: true };

export async function orphans(replicas: readonly string[], options: OrphansOptions): Promise<void> {
  const named = replicas.map((text) => replicaText(parseReplica(text)));
  if (options.lift !== undefined && (named.length === 0 || options.resume !== true))
    throw fail('usage.invalid', { reason: '--lift needs a replica and --resume' });
  const outcome = await withPlane(options, (plane) => handle(plane, named, options));
  print(options.output, { t: 'orphans', ...outcome }, () => outcomeText(outcome));
  const isLeft = [...outcome.rollouts, ...outcome.orphans].some(({ resumed }) => !resumed);
  if (outcome.problems.length > 0 || isLeft) process.exitCode = exitCodes.needsOperator;
}

async function handle(
  plane: Plane,
  named: readonly string[],
  options: OrphansOptions,
): Promise<Outcome> {
  const { found } = plane;
  const resumes = options.resume === true;
  const attempt = async (resume: () => Promise<unknown>): Promise<string | null> =>
    resumes ? resume().then(() => null, refusalText) : 'resume it with --resume';
  const rollouts = await pLimit(startedAtOnce).map(
    named.length === 0 ? found.rollouts : [],
    async (run) => {
      const [kind, name = ''] = run.workflowId.split('/');
      const { rolloutId } = run;
      const resume = () =>
        kind === 'fleet'
          ? plane.fleets.resume({ fleet: name, rolloutId }, form)
          : plane.clusters.resume({ cluster: name, rolloutId }, form);
      // If somebody has ended or held the run on purpose, only the run's own command undoes that.
      const { holds = [], next } = run.situation ?? {};
      const isMeant =
        run.cause === 'abandoned' ||
        next?.lift !== undefined ||
        holds.some((one) => one.kind === 'abandoned' && !isAbove(one.subject, run.workflowId));
      return handled(run, isMeant || !resumes ? run.next : await attempt(resume));
    },
  );
  const chosen = found.orphans.filter(
    ({ replica }) => named.length === 0 || named.includes(replicaText(replica)),
  );
  const migrations = await pLimit(startedAtOnce).map(chosen, async (orphan) => {
    const { situation } = orphan;
    const rolloutId = rolloutIdOf(orphan.migrationId);
    // A member that its rollout has given up continues from its record, if the operator names the
    // member.
    const isFromRecord = rolloutId !== null && named.length > 0;
    const isAbandoned = situation !== undefined && abandonsToUndo(situation).length > 0;
    if (!isFromRecord && options.lift === undefined && isAbandoned && situation.next)
      return handled(orphan, situation.next.command);
    const command = commandFor(orphan, options);
    const abandon = situation?.holds.find(
      ({ kind, subject }) => kind === 'abandoned' && subject === situation.subject,
    );
    if (isFromRecord && !resumes && abandon !== undefined)
      return handled(orphan, `${command} --lift ${abandon.id}`);
    const resume = (): Promise<unknown> =>
      plane.resumeMigration(orphan).catch((error: unknown) => {
        throw namingCommand(error, command);
      });
    if (rolloutId === null || named.length > 0) return handled(orphan, await attempt(resume));
    // Only a rollout checks the health of the group before each step of its member.
    const { rollout } = orphan;
    if (rollouts.some(({ workflowId, resumed }) => workflowId === rollout && resumed))
      return handled(orphan, null);
    const [state, above] = orphan.situation?.runs ?? [];
    const own = above && state && resumeCommand(state.subject, form);
    const next = rollouts.find(({ workflowId }) => workflowId === rollout)?.next;
    const ofRollout = rollout && (next ?? `wait for ${subjectText(rollout)} to continue`);
    return handled(
      orphan,
      ofRollout ?? own ?? `start its cluster or fleet again with --id ${rolloutId}`,
    );
  });
  return { rollouts, orphans: migrations, problems: found.problems };
}

/**
 * Builds the `orphans` command that resumes one migration. The command names the machine if the
 * stored inventory may lack it.
 */
function commandFor({ replica, host }: Orphan, options: OrphansOptions): string {
  const where = (options.host ?? options.inventory) === undefined ? '' : ` --host ${host}`;
  return `quorumshift orphans ${replicaText(replica)}${where} --resume`;
}

function handled<Run>(run: Run, remedy: string | null): Handled<Run> {
  return { ...run, resumed: remedy === null, remedy };
}

function refusalText(error: unknown): string {
  if (error instanceof QuorumshiftError) return error.message;
  throw error;
}

function outcomeText({ rollouts, orphans: found, problems }: Outcome): string {
  const ofRollouts = rollouts.map(({ workflowId, rolloutId, cause, remedy }) => [
    subjectText(workflowId),
    rolloutId,
    cause,
    remedy ?? 'resumed',
  ]);
  const rows = found.map(({ replica, host, migrationId, phase, workflow, remedy }) => [
    replicaText(replica),
    host,
    migrationId,
    phase ?? '-',
    workflow,
    remedy ?? 'resumed',
  ]);
  const said = ({ situation }: { readonly situation?: Situation }): string | undefined =>
    situation && situationTexts(situation).join('; ');
  const facts = [
    ...rollouts.map((run) => [subjectText(run.workflowId), said(run)]),
    ...found.map((one) => [replicaText(one.replica), said(one)]),
  ].flatMap(([name, text]) => (text === undefined ? [] : oneLine(`${name}: ${text}`)));
  return [
    ...(rollouts.length === 0
      ? []
      : [textTable([['name', 'rollout', 'workflow', 'next'], ...ofRollouts]), '']),
    rows.length === 0
      ? 'no migration without a workflow was found'
      : textTable([['replica', 'machine', 'migration', 'phase', 'workflow', 'next'], ...rows]),
    ...(facts.length === 0 ? [] : ['', ...facts]),
    ...problems.map((problem) => `not checked: ${problem}`),
  ].join('\n');
}

async function withPlane<T>(
  options: OrphansOptions,
  work: (plane: Plane) => Promise<T>,
): Promise<T> {
  const hosts = await hostsOf(options);
  const { lift } = options;
  // Only Temporal can ask machines that the stored inventory may lack.
  const api = hosts === undefined ? byApi(options) : null;
  if (api !== null) {
    const { clusters, fleets, migrations } = api;
    const resumeMigration = ({ replica, migrationId, host }: Orphan) =>
      rolloutIdOf(migrationId) === null
        ? migrations.resume({ replica, migrationId }, lift ? { lift } : form)
        : migrations.resumeFromRecord(replica, { host, ...(lift && { lift }) });
    return work({ clusters, fleets, found: await api.orphans(), resumeMigration });
  }
  return withTemporal(options, async (given) => {
    const local = devBeside(options.address)?.host;
    const found = await orphanedRuns(given, hosts, local === undefined ? [] : [local]);
    if (found === null)
      throw fail('usage.invalid', {
        reason: 'no inventory is stored, so name the machines with --inventory or --host',
      });
    const resumeMigration = async ({ host, replica }: Orphan) => {
      const input = await recordedInput(given.client, host, replica, { isAlone: true });
      return new MigrationClient(given).start(input, { isFromRecord: true, lift });
    };
    return work({
      clusters: new ClusterClient(given),
      fleets: new FleetClient(given),
      found,
      resumeMigration,
    });
  });
}

/** Returns the machines that the options name; undefined if they name none. */
async function hostsOf({ inventory, host }: OrphansOptions): Promise<string[] | undefined> {
  const declared =
    inventory === undefined ? null : await readInventory(controlPlaneFamilies, inventory);
  const hosts = new Set([
    ...(host?.split(',') ?? []),
    ...(declared?.clusters ?? []).flatMap(({ members }) => members.map((member) => member.host)),
  ]);
  return hosts.size === 0 ? undefined : [...hosts];
}
