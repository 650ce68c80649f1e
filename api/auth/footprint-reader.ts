/**
 * Reads what a limited caller's change would touch: from the run that it steers or would start, and
 * from the machines. The name in the request proves nothing. A reader serves one HTTP request, and
 * asks each question once.
 */
import { sameInstance } from '../../client/current-sources.ts';
import { findInterrupted, inputIn, outermost } from '../../client/resume/find-interrupted.ts';
import { revivalOf } from '../../client/resume/rollout-revival.ts';
import { isOfTemporal } from '../../client/temporal/holds.ts';
import { surveyMachine, type MachineSurvey } from '../../client/temporal/machine-survey.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { WorkflowCalls } from '../../client/temporal/workflow-calls.ts';
import type { DeclaredCluster, DeclaredMember } from '../../control/inventory/inventory-file.ts';
import { memberTarget } from '../../control/rollouts/rollout-input.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  replicaText,
  replicaWorkflowId,
  rolloutIdOf,
} from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { KeptRun } from '../../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import type { ClusterStatus, MigrationStatus } from '../../workflows/messages.ts';
import type { Asked } from '../../workflows/questions/read-machines.ts';
import { reader, storeReader, type ApiContext } from '../context.ts';
import { instanceUris, targetOf } from '../requests/migration-input.ts';
import { hostOf } from '../requests/replica-machine.ts';
import { declaredMember, sourceOf, type Placement } from '../requests/replica-placement.ts';
import {
  earlierRollout,
  recordedSource,
  storedMember,
  wasStartedAsDeclared,
} from '../requests/rollout-sources.ts';
import type {
  ClusterChange,
  MigrationStart,
  MigrationSteering,
  RolloutStart,
  RolloutSteering,
} from './cluster-change.ts';
import type { Footprint } from './limit-verdict.ts';
import { pinnedOn } from './pinned-storage.ts';
import { reachOf, type Touched } from './replica-footprint.ts';

export type ReaderContext = Pick<ApiContext, 'temporal' | 'store' | 'clients'>;

interface Found extends Partial<Pick<Footprint, 'doubt' | 'mayPass'>> {
  readonly touched?: readonly Touched[];
  /** The rollout that the change would start, or that its migration belongs to. */
  readonly rolloutId?: string | null;
  /** The machine and source that were judged. The start must use these. */
  readonly placement?: Placement;
  /** The members that were judged. The start of a rollout must use these. */
  readonly members?: readonly DeclaredMember[];
}

export type JudgedFootprint = Footprint & Pick<Found, 'placement' | 'members'>;

const silentRun: Found = {
  doubt: 'its workflow does not answer, so its members are unknown',
  mayPass: true,
};

export class FootprintReader {
  readonly #context: ReaderContext;
  readonly #inventory: readonly DeclaredCluster[];
  readonly #calls: WorkflowCalls;
  readonly #sources: TemporalSources;
  readonly #answers = new Map<string, Promise<unknown>>();

  constructor(context: ReaderContext, inventory: readonly DeclaredCluster[]) {
    this.#context = context;
    this.#inventory = inventory;
    this.#calls = new WorkflowCalls({ client: context.temporal, identity: reader });
    const runs = storeReader(context.store);
    this.#sources = new TemporalSources({ client: context.temporal, runs });
  }

  async read(change: ClusterChange): Promise<JudgedFootprint> {
    const { cluster, request } = change;
    const { touched = [], rolloutId = null, ...found } = await this.#find(change);
    const isStart = request === 'start';
    // A pause stops no node, and must work while a machine is down.
    const asked = touched.filter(({ mode }) => isStart || (request !== 'pause' && mode !== 'live'));
    const claiming = touched.filter(({ isRunning }) => isStart && isRunning !== true);
    const hosts = claiming.map(({ host }) => host);
    const [fleet, surveys, pinned] = await Promise.all([
      // A fleet does not restrict a pause, which must also work while Temporal is down.
      request === 'pause'
        ? null
        : this.#once(`fleet of ${cluster} ${rolloutId}`, () => this.#fleetOf(cluster, rolloutId)),
      Promise.all(asked.map(({ host }) => this.#survey(cluster, host))),
      this.#once(`pinned on ${hosts.join(' ')}`, () =>
        pinnedOn(this.#context, hosts, this.#inventory),
      ),
    ]);
    const reach = reachOf(touched, { inventory: this.#inventory, surveys, isStart, pinned });
    return { cluster, fleet, ...reach, ...found };
  }

  async #find(change: ClusterChange): Promise<Found> {
    if (change.kind === 'start-migration') return this.#newMigration(change);
    if (change.kind === 'start-rollout') return this.#newRollout(change);
    const interrupted = change.request === 'resume' ? await this.#interruptedRun(change) : null;
    if (interrupted !== null) return interrupted;
    if (change.request === 'pause')
      return this.#pausedRun(change).catch((error: unknown) => {
        if (!isOfTemporal(error)) throw error;
        return this.#storedRun(change);
      });
    if (change.kind === 'steer-rollout') return this.#runningRollout(change);
    if (change.request === 'resume-from-record') return this.#recordedMigration(change);
    return this.#runningMigration(change);
  }

  async #newMigration({ cluster, body }: MigrationStart): Promise<Found> {
    const { replica, mode } = body;
    const name = replicaText(replica);
    const declared = declaredMember(this.#inventory, replica);
    if (declared === undefined) return { doubt: `the stored inventory does not have ${name}` };
    const { host } = declared;
    const agentId = declared.agentId ?? body.agentId;
    if ((body.host ?? host) !== host || (body.agentId ?? agentId) !== agentId) {
      return {
        doubt: `the stored inventory has ${name} on machine ${host}: omit "host" and "agentId"`,
      };
    }
    const { answer, problem } = await this.#survey(cluster, host);
    if (answer === null) return silentMachine(host, problem);
    const source = await sourceOf(this.#context, body, { declared, records: answer.replicas });
    if (!sameInstance(families, source, instanceUris(body.source ?? source, '/source'))) {
      return { doubt: `the source of ${name} is ${instanceText(source)}: omit "source"` };
    }
    return {
      touched: [{ replica, host, source, target: targetOf(body, source), mode }],
      rolloutId: rolloutIdOf(body.migrationId),
      placement: { host, agentId, source },
    };
  }

  async #newRollout({ cluster, body: { policy, rolloutId } }: RolloutStart): Promise<Found> {
    const named = { cluster, rolloutId };
    const inInventory = this.#membersOf(cluster);
    const [earlier, isAsDeclared] = await Promise.all([
      earlierRollout(this.#context, named),
      wasStartedAsDeclared(this.#context, this.#inventory, { ...named, policy }),
      ...inInventory.map(({ host }) => this.#survey(cluster, host)),
    ]);
    const members: DeclaredMember[] = [];
    const touched: Touched[] = [];
    for (const declared of inInventory) {
      const { member, host } = declared;
      const { answer, problem } = await this.#survey(cluster, host);
      if (answer === null) return { ...silentMachine(host, problem), rolloutId };
      const stored = storedMember(earlier, declared);
      const source =
        stored?.source ??
        (isAsDeclared ? declared.source : recordedSource(cluster, declared, answer.replicas));
      const target = memberTarget(families, policy, { cluster, member, host, source }) ?? source;
      const isSame =
        stored !== undefined && sameInstance(families, stored.target ?? source, target);
      members.push({ ...declared, source });
      touched.push({
        replica: { cluster, member },
        host,
        source,
        target,
        mode: modeIn(policy, null),
        isRunning: isSame && earlier?.isRunning === true,
      });
    }
    return { touched, rolloutId, members };
  }

  /**
   * A resume continues the outermost interrupted run, so resuming a member touches its whole
   * cluster.
   */
  async #interruptedRun(change: MigrationSteering | RolloutSteering): Promise<Found | null> {
    const { cluster } = change;
    const found = await findInterrupted(
      this.#sources,
      change.kind === 'steer-rollout'
        ? { workflowId: clusterWorkflowId(cluster) }
        : { workflowId: replicaWorkflowId(change), host: change.body.host },
    );
    if (found === null) return null;
    const run = outermost(found);
    if (run.placed !== undefined) {
      const input =
        run.placed.record?.input ?? inputIn(await this.#sources.argumentOf(run.workflowId));
      if (input?.migrationId !== run.id) return silentMachine(run.placed.host, 'no record came');
      return { touched: [input], rolloutId: rolloutIdOf(run.id) };
    }
    const revival = await revivalOf(this.#sources, run);
    if (revival.type === 'migrateFleet') return { doubt: 'it continues through its fleet' };
    return { touched: touchedBy(revival.input, run.recalled?.kept), rolloutId: run.id };
  }

  /**
   * Finds the run that a pause touches. If no workflow takes the pause, the store keeps it, and the
   * stored input counts (OPS-20).
   */
  async #pausedRun(change: MigrationSteering | RolloutSteering): Promise<Found> {
    const { cluster } = change;
    const isRollout = change.kind === 'steer-rollout';
    const running = await (isRollout
      ? this.#runningRollout(change)
      : this.#runningMigration(change));
    if (running.touched !== undefined) return running;
    const workflowId = isRollout ? clusterWorkflowId(cluster) : replicaWorkflowId(change);
    const [latest, interrupted] = await Promise.all([
      this.#sources.latest(workflowId),
      findInterrupted(this.#sources, { workflowId }),
    ]);
    const id = interrupted?.id ?? latest?.id ?? undefined;
    if (!isRollout) {
      const last =
        latest === null ? undefined : inputIn(await this.#sources.argumentOf(workflowId));
      const input = [interrupted?.placed?.record?.input, last].find(
        (one) => one?.migrationId === id,
      );
      if (input !== undefined)
        return { touched: [input], rolloutId: rolloutIdOf(input.migrationId) };
    }
    const rolloutId = isRollout || id === undefined ? id : (rolloutIdOf(id) ?? id);
    const { kept } =
      (await this.#sources.recall({ subject: clusterWorkflowId(cluster), id: rolloutId })) ?? {};
    if (kept?.kind !== 'cluster')
      return interrupted === null ? running : { ...silentRun, doubt: 'its input is not stored' };
    const touched = touchedBy(kept.input, kept).filter(
      ({ replica }) => isRollout || replica.member === change.member,
    );
    return { touched, rolloutId: kept.input.rolloutId };
  }

  /** Without Temporal, a pause is kept for the run that the store has as open (hold-run.ts). */
  async #storedRun(change: MigrationSteering | RolloutSteering): Promise<Found> {
    const { cluster } = change;
    const member = change.kind === 'steer-migration' ? change.member : null;
    const single =
      member && (await this.#sources.recall({ subject: replicaWorkflowId({ cluster, member }) }));
    if (single && single.past?.endedMs === null) {
      // For a single migration, the store has only the machine, so the inventory supplies the
      // source.
      const replica = { cluster, member };
      const { host = '', source } = declaredMember(this.#inventory, replica) ?? {};
      if (source === undefined || single.past.host !== host)
        return {
          doubt: `the stored inventory does not have ${replicaText(replica)} on its machine`,
        };
      return { touched: [{ replica, host, source, target: source, mode: null }] };
    }
    const { past, kept } =
      (await this.#sources.recall({ subject: clusterWorkflowId(cluster) })) ?? {};
    if (past?.endedMs !== null || kept?.kind !== 'cluster')
      return { doubt: 'Temporal does not answer, and no open run of it is stored', mayPass: true };
    const all = touchedBy(kept.input, kept);
    return { touched: all.filter(({ replica }) => replica.member === (member ?? replica.member)) };
  }

  async #runningRollout({ cluster, request, body }: RolloutSteering): Promise<Found> {
    const status = await this.#status<ClusterStatus>(clusterWorkflowId(cluster), 'clusterStatus');
    if (status === 'not-running') return {};
    if (status === null) return silentRun;
    const { members, policy } = status.rollout;
    const touched = members.flatMap(({ member, host, source, target }): Touched[] => {
      const { stage, size } = status.members.find((one) => one.member === member) ?? {};
      // The machine of a member that is skipped may be gone for good.
      if (stage === 'skipped' || (request === 'skip' && body.member === member)) return [];
      if (request === 'rollback' && (body.member ?? member) !== member) return [];
      const mode = modeIn(policy, size?.mode ?? null);
      return [{ replica: { cluster, member }, host, source, target: target ?? source, mode }];
    });
    return { touched };
  }

  async #runningMigration(replica: MigrationSteering): Promise<Found> {
    const status = await this.#status<MigrationStatus>(replicaWorkflowId(replica), 'status');
    if (status === 'not-running') return {};
    if (status === null) return silentRun;
    const { input, view } = status;
    const touched = [{ ...input, mode: view?.mode ?? input.mode }];
    return { touched, rolloutId: rolloutIdOf(input.migrationId) };
  }

  async #recordedMigration({ cluster, member, body }: MigrationSteering): Promise<Found> {
    const replica = { cluster, member };
    const name = replicaText(replica);
    const host = body.host ?? (await hostOf(this.#context, replica));
    if (declaredMember(this.#inventory, replica)?.host !== host) {
      return { doubt: `the stored inventory does not have ${name} on machine ${host}` };
    }
    const { answer, problem } = await this.#survey(cluster, host);
    if (answer === null) return silentMachine(host, problem);
    const { input } = answer.replicas.find((one) => replicaText(one.replica) === name) ?? {};
    if (input === undefined) return {};
    return { touched: [input], rolloutId: rolloutIdOf(input.migrationId) };
  }

  /**
   * Finds the fleet of a cluster's rollout. A fleet takes over any rollout of its clusters that has
   * the fleet's rollout id, whoever has started that rollout. A fleet whose workflow was lost still
   * counts, because it continues when it is started again.
   */
  async #fleetOf(cluster: string, named: string | null): Promise<string | null> {
    const run = await this.#calls.describe(clusterWorkflowId(cluster));
    const memo = run?.status.name === 'COMPLETED' ? undefined : run?.memo;
    for (const rolloutId of new Set([memo?.['rolloutId'], named])) {
      if (typeof rolloutId !== 'string') continue;
      const stored = await this.#context.store.rollouts.fleetsOf({ cluster, rolloutId });
      // The memo still names the fleet if the store was restored from an earlier backup.
      for (const fleet of new Set([memo?.['fleet'], ...stored])) {
        if (typeof fleet !== 'string') continue;
        const its = await this.#calls.describe(fleetWorkflowId(fleet));
        if (its?.memo?.['rolloutId'] === rolloutId && its.status.name !== 'COMPLETED') return fleet;
        const lost = await findInterrupted(this.#sources, { workflowId: fleetWorkflowId(fleet) });
        if (lost?.id === rolloutId && lost.cause === 'lost') return fleet;
      }
    }
    return null;
  }

  /**
   * Queries a run's status; null if the run does not answer. The route itself refuses to steer a
   * run that is not running.
   */
  #status<Status extends ClusterStatus | MigrationStatus>(
    workflowId: string,
    query: string,
  ): Promise<Status | 'not-running' | null> {
    return this.#once(workflowId, async () => {
      const seen = await this.#calls.report<Status>(workflowId, query);
      return seen?.report.run === 'running' ? seen.report.status : 'not-running';
    });
  }

  #survey(cluster: string, host: string): Promise<Asked<MachineSurvey>> {
    const here = this.#membersOf(cluster).filter((one) => one.host === host);
    const replicas = here.map(({ member }) => ({ cluster, member }));
    const { machines } = this.#context.clients(reader);
    return this.#once(`survey of ${cluster} ${host}`, () =>
      surveyMachine(machines, host, replicas),
    );
  }

  #membersOf(cluster: string): DeclaredCluster['members'] {
    return this.#inventory.find((one) => one.cluster === cluster)?.members ?? [];
  }

  #once<Answer>(question: string, ask: () => Promise<Answer>): Promise<Answer> {
    const answer = this.#answers.get(question) ?? ask();
    this.#answers.set(question, answer);
    return answer as Promise<Answer>;
  }
}

function touchedBy({ cluster, members, policy }: ClusterRollout, kept?: KeptRun | null): Touched[] {
  const skipped = kept?.kind === 'cluster' ? kept.skipped.map(({ member }) => member) : [];
  return members
    .filter(({ member }) => !skipped.includes(member))
    .map(({ member, host, source, target }) => ({
      replica: { cluster, member },
      host,
      source,
      target: target ?? source,
      mode: modeIn(policy, null),
    }));
}

/** An upgrade of the program stops even a node whose storage is migrated live. */
function modeIn({ shape }: RolloutPolicy, ofStorage: Touched['mode']): Touched['mode'] {
  return shape === 'storage' ? ofStorage : 'binary';
}

function silentMachine(host: string, problem: string): Found {
  return { doubt: `machine ${host} has not reported its replicas: ${problem}`, mayPass: true };
}
