/**
 * Signs orders for a client. Only clients sign, and only what their caller has asked for. No worker
 * does, because anyone who can write to the Temporal namespace can make a worker run an activity.
 */
import type { SignedOrders } from '../../core/signed-orders.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { DecisionOrder, Order, RolloutOrder } from '../../schemas/order.ts';
import { readSigningKey } from './key-directory.ts';
import { ClusterTree, type OrderedCluster } from './membership.ts';
import { publicKeyOf, signatureOf } from './signatures.ts';

type Unissued<Kind> = Kind extends unknown ? Omit<Kind, 'by' | 'atMs'> : never;

export type Decided = Unissued<DecisionOrder>;

/** Each method reads the key anew. @throws `key.unusable` */
export class OrderSigner {
  readonly #keyDir: string;
  readonly #by: string;
  readonly #nowMs: () => number;

  constructor(given: {
    readonly keyDir: string;
    readonly by: string;
    readonly nowMs?: () => number;
  }) {
    this.#keyDir = given.keyDir;
    this.#by = given.by;
    this.#nowMs = given.nowMs ?? Date.now;
  }

  async publicKey(): Promise<string> {
    return publicKeyOf(await readSigningKey(this.#keyDir));
  }

  async migration(inputDigest: string, hasSoakGate = false): Promise<SignedOrders> {
    return {
      'replica.start': await this.#sign({
        kind: 'migration',
        inputDigest,
        ...(hasSoakGate && { hasSoakGate }),
      }),
    };
  }

  async cluster(rollout: OrderedCluster & { readonly rolloutId: string }): Promise<SignedOrders> {
    const { cluster, rolloutId } = rollout;
    const tree = new ClusterTree([rollout]);
    const order = { fleet: null, rolloutId, clusters: 1, root: tree.root };
    return {
      'cluster.start': await this.#sign({ kind: 'rollout', ...order }),
      'cluster.members': tree.membershipOf(cluster),
    };
  }

  /** @param clusters in the order of the pinned configuration */
  async fleet(
    name: Pick<RolloutOrder, 'rolloutId'> & { readonly fleet: string },
    clusters: readonly OrderedCluster[],
  ): Promise<SignedOrders> {
    const { fleet, rolloutId } = name;
    const { root } = new ClusterTree(clusters);
    const order = { fleet, rolloutId, clusters: clusters.length, root };
    return { 'fleet.start': await this.#sign({ kind: 'rollout', ...order }) };
  }

  async decision(decided: Decided): Promise<SignedOrders> {
    const { subject, kind, member = [], override = [] } = decided;
    const name = [subject.split('/')[0], kind, member, override].flat().join('.');
    return { [name]: await this.#sign(decided) };
  }

  /** Signs an order again with this key. The order keeps its time, and so its expiry. */
  again(order: RolloutOrder): Promise<string> {
    return this.#sign(order, order.atMs);
  }

  async #sign(order: Unissued<Order>, atMs = this.#nowMs()): Promise<string> {
    const key = await readSigningKey(this.#keyDir);
    const text = canonicalJson({ ...order, by: this.#by, atMs });
    return `${signatureOf({ purpose: 'quorumshift-order/1', text }, key)} ${text}`;
  }
}
