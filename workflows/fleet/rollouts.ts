/** The rollouts of a fleet's clusters, as its children (see shared/children.ts). */
import { startChild, uuid4, workflowInfo } from '@temporalio/workflow';

import type { RunAnswer } from '../../activities/contract.ts';
import { messageOf } from '../../core/errors.ts';
import { clusterWorkflowId, fleetWorkflowId } from '../../core/ids.ts';
import { addOverrides } from '../../core/migration/overrides.ts';
import type { Signed } from '../../core/signed-orders.ts';
import type { migrateCluster } from '../cluster/workflow.ts';
import {
  clusterOrderSignal,
  coordinateClusterSignal,
  signedOrdersSignal,
  unfollowedSignal,
} from '../messages.ts';
import { attributePairs } from '../shared/attributes.ts';
import { untilStored } from '../shared/audit-log.ts';
import { Children } from '../shared/children.ts';
import { signedFor, signedOf, takeSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import type { FleetCluster, Order } from './clusters.ts';
import { forClusters } from './decisions.ts';
import { awaitsNewRun, endUnasked, loseCluster, startAgain } from './results.ts';
import {
  clusterNamed,
  deadlineMsOf,
  isWaveApproved,
  rollbackOf,
  sendApproval,
  sendOrder,
  wavesOf,
  type FleetState,
} from './state.ts';

/** How many clusters one call to the store describes. */
const describedAtOnce = 100;

export class ClusterRollouts extends Children<Order, FleetState> {
  /** How often this run has started each cluster's workflow. */
  readonly #starts = new WeakMap<FleetCluster, number>();

  /** Starts the cluster's rollout, or finds the rollout that is already running. */
  async start(member: FleetCluster, { needsSlot = false } = {}): Promise<void> {
    const { state } = this;
    const { request } = state;
    const { bytesPerSecond } = state.controls;
    const { fleet, rolloutId, snapshot, searchAttributes = [] } = request;
    const { cluster, position } = member;
    const deadlineMs = deadlineMsOf(state);
    const wave = wavesOf(state).find(({ to }) => position < to)?.name ?? '';
    const anew = { absent: false, reason: null, heardMs: Date.now(), namedSlotMs: undefined };
    Object.assign(member, anew, { mayBeDown: undefined, rolledBack: undefined });
    member.finalize &&= 'unsent';
    this.#starts.set(member, (this.#starts.get(member) ?? 0) + 1);
    const workflowId = clusterWorkflowId(cluster);
    const start = () =>
      startChild<typeof migrateCluster>('migrateCluster', {
        workflowId,
        args: [
          {
            rollout: { kind: 'snapshot', snapshot, cluster, rolloutId },
            coordinator: fleetWorkflowId(fleet),
            ...forClusters(state),
            bytesPerSecond,
            deadlineAtMs: deadlineMs === Infinity ? null : deadlineMs,
            needsSlot,
            searchAttributes,
            site: addOverrides(state.controls),
            ...signedOf(state),
          },
        ],
        memo: { rolloutId, fleet },
        typedSearchAttributes: attributePairs(searchAttributes, {
          QuorumshiftFleet: fleet,
          QuorumshiftCluster: cluster,
          QuorumshiftWave: wave,
          QuorumshiftState: 'preflight',
        }),
        parentClosePolicy: 'ABANDON',
        cancellationType: 'ABANDON',
        workflowIdReusePolicy: 'ALLOW_DUPLICATE',
      });
    // The cluster gets no orders until the fleet knows which rollout the running workflow belongs
    // to.
    const isOthers = () => void (member.standing = 'foreign');
    const child = await this.startOrFind(workflowId, start, isOthers);
    if (child === null) return this.#find(member);
    child.result().catch((error: unknown) => loseCluster(state, member, causeOf(error)));
    this.#catchUp(member, bytesPerSecond);
  }

  /**
   * Reads the workflow's memo to find out which rollout is already running for the cluster, and
   * coordinates that rollout if it belongs to this fleet.
   */
  async #find(member: FleetCluster): Promise<void> {
    const { state } = this;
    const [run] = await this.describe([member]);
    // The cluster's final report arrived during the call. Keep its result, as no other will follow.
    if (member.absent || member.standing === 'ended') {
      if (member.standing === 'foreign') member.standing = 'failed';
      return;
    }
    const isOurs = run?.rolloutId === state.request.rolloutId;
    if (run?.state !== 'running' || isOurs) member.standing = 'under-way';
    if (run?.state !== 'running') loseCluster(state, member, 'its workflow has just ended');
    else if (isOurs) await this.coordinate([member]);
    else {
      const by = run.rolloutId ?? 'started alone';
      const reason = `${member.cluster} is moved by another rollout, ${by}`;
      Object.assign(member, { heardMs: Date.now(), reason });
    }
  }

  /**
   * Makes the clusters report to this fleet from now on, and sends them the fleet's current
   * approval and throttle.
   */
  async coordinate(members: readonly FleetCluster[]): Promise<void> {
    const { state } = this;
    const coordinator = fleetWorkflowId(state.request.fleet);
    const ask = async (member: FleetCluster) => {
      const to = clusterWorkflowId(member.cluster);
      const starts = this.#starts.get(member);
      const isThere = await this.outbox.send(to, coordinateClusterSignal, { coordinator });
      if (isThere) this.#catchUp(member, null);
      else this.#notReached(member, starts);
    };
    await Promise.all(members.map(ask));
  }

  /** Takes the signed order of a repeated start, and sends it to the clusters that are running. */
  passOn(given: Signed): void {
    const { state } = this;
    takeSigned(state, given);
    if (state.signed === undefined) return;
    for (const member of state.clusters) {
      const to = clusterWorkflowId(member.cluster);
      void this.outbox.inTurn(to, async () => {
        if (member.absent || member.standing === 'foreign' || member.standing === 'ended') return;
        await this.outbox.deliver(to, signedOrdersSignal, signedOf(state));
      });
    }
  }

  /** Queries silent clusters, and restarts those whose workflows are gone. */
  async ask(members: readonly FleetCluster[]): Promise<void> {
    const { state } = this;
    const silent: FleetCluster[] = [];
    for (const { workflowId, state: run, rolloutId, rollback } of await this.describe(members)) {
      const member = members.find(({ cluster }) => clusterWorkflowId(cluster) === workflowId);
      if (member === undefined || member.standing === 'ended') continue;
      member.heardMs = Date.now();
      const isOurs = rolloutId === state.request.rolloutId;
      if (run !== 'running') {
        if (member.standing === 'foreign' || (rollback && awaitsNewRun(member)))
          startAgain(state, member);
        else if (rollback && rollbackOf(state) === null) endUnasked(state, member, rollback);
        else loseCluster(state, member, 'its workflow is gone, without a report');
      } else if (isOurs && member.standing === 'under-way') silent.push(member);
    }
    await this.coordinate(silent);
  }

  /** Asks Temporal for the status of the clusters' workflows. */
  async describe(members: readonly { readonly cluster: string }[]): Promise<RunAnswer[]> {
    const answers: RunAnswer[] = [];
    const { fleet, rolloutId, snapshot } = this.state.request;
    const of = { coordinator: fleetWorkflowId(fleet), rolloutId, snapshot };
    for (let from = 0; from < members.length; from += describedAtOnce) {
      const some = members.slice(from, from + describedAtOnce);
      const workflowIds = some.map(({ cluster }) => clusterWorkflowId(cluster));
      const runs = await untilStored(this.state, () =>
        storeCalls().describeRuns({ workflowIds, of }),
      );
      answers.push(...runs);
    }
    return answers;
  }

  protected async send(to: string, order: Order): Promise<void> {
    const { state } = this;
    const workflowId = clusterWorkflowId(to);
    if (order.order === 'unfollowed') {
      await this.outbox.send(workflowId, unfollowedSignal, { rolloutId: order.rolloutId });
      return;
    }
    const by = workflowInfo().workflowId;
    const { rolloutId } = state.request;
    const site = addOverrides(state.controls);
    const sent = {
      ...order,
      operationId: uuid4(),
      by,
      rolloutId,
      ...(site.allow.length > 0 && { site }),
      ...signedFor(state, order),
      ...forClusters(state),
    };
    const known = clusterNamed(state, to);
    const starts = known && this.#starts.get(known);
    const isThere = await this.outbox.inTurn(workflowId, async () => {
      // In the meantime, the fleet has learned that another rollout owns the cluster.
      if (clusterNamed(state, to)?.standing === 'foreign') return true;
      return this.outbox.deliver(workflowId, clusterOrderSignal, sent);
    });
    const member = clusterNamed(state, to);
    if (!isThere && member !== undefined) this.#notReached(member, starts);
  }

  /**
   * Marks a cluster's workflow as lost after a signal has not reached it.
   * @param starts the start count when the signal was sent. A later start has already handled this
   *   loss
   */
  #notReached(member: FleetCluster, starts: number | undefined): void {
    if (starts !== this.#starts.get(member)) return;
    loseCluster(this.state, member, 'its workflow is gone');
  }

  /**
   * Sends the cluster its wave's approval, and the throttle if the cluster's start did not carry
   * it.
   */
  #catchUp(member: FleetCluster, sentLimit: number | null): void {
    const { state } = this;
    const { request } = state;
    const { bytesPerSecond } = state.controls;
    if (request.policy.approval === 'per-wave') {
      if (!isWaveApproved(state, member)) member.isUnapproved = true;
      if (!member.isUnapproved) sendApproval(state, member);
    }
    const isRemoved = state.controls.isLimitRemoved;
    if (sentLimit !== bytesPerSecond || isRemoved) {
      sendOrder(state, member, { order: 'throttle', bytesPerSecond });
    }
  }
}

function causeOf(error: unknown): string {
  let cause = error;
  while (cause instanceof Error && cause.cause instanceof Error) cause = cause.cause;
  return messageOf(cause);
}
