/**
 * Proves that a cluster is part of a signed rollout. One signature covers a whole fleet through the
 * root of a SHA-256 tree over its clusters. A cluster's membership has its own members, the policy,
 * and one hash for each level of the tree. It can be computed without a key, so the store worker
 * provides it, and the size of no message depends on the size of the fleet.
 */
import { createHash } from 'node:crypto';

import { assert } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';

export type OrderedCluster = Pick<ClusterRollout, 'cluster' | 'members' | 'policy'>;

export interface Membership extends OrderedCluster {
  /** In the fleet's order, which determines the cluster's wave. */
  readonly position: number;
  /** The sibling at each level, from the leaves up; empty if there is none. */
  readonly path: readonly string[];
}

export class ClusterTree {
  readonly root: string;
  readonly #clusters: readonly OrderedCluster[];
  /** From the leaves up, without the root. */
  readonly #levels: (readonly string[])[] = [];

  constructor(clusters: readonly OrderedCluster[]) {
    this.#clusters = clusters;
    let level = clusters.map(leafOf);
    while (level.length > 1) {
      const below = level;
      this.#levels.push(below);
      level = Array.from({ length: Math.ceil(below.length / 2) }, (_, i) =>
        hashOf(['node', below[2 * i], below[2 * i + 1] ?? '']),
      );
    }
    const [root] = level;
    assert(root !== undefined, 'a rollout has a cluster');
    this.root = root;
  }

  /** As the text that workflows carry. */
  membershipOf(name: string): string {
    const position = this.#clusters.findIndex(({ cluster }) => cluster === name);
    const found = this.#clusters[position];
    assert(found !== undefined, 'a membership is of a cluster of the rollout');
    const { cluster, members, policy } = found;
    const path = this.#levels.map((level, height) => level[(position >> height) ^ 1] ?? '');
    return JSON.stringify({ cluster, members, policy, position, path } satisfies Membership);
  }
}

/** The membership if the text proves one in the tree with this root, and otherwise null. */
export function provenMembership(text: string, root: string): Membership | null {
  try {
    // Whatever else this is, its hash will not be the root.
    const given = JSON.parse(text) as Membership;
    const { position, path } = given;
    let hash = leafOf(given, position);
    for (const [height, sibling] of path.entries()) {
      const isRight = ((position >> height) & 1) === 1;
      hash = hashOf(isRight ? ['node', sibling, hash] : ['node', hash, sibling]);
    }
    return hash === root ? given : null;
  } catch {
    return null;
  }
}

function leafOf({ cluster, members, policy }: OrderedCluster, position: number): string {
  return hashOf(['leaf', position, cluster, members, policy]);
}

function hashOf(parts: readonly unknown[]): string {
  return createHash('sha256').update(canonicalJson(parts)).digest('base64url');
}
