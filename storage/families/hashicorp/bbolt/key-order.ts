/**
 * Checks that a search by key finds every item of a bucket: the keys ascend, and each key of a
 * branch separates its child from the leaves before it. Keys are compared in their pages, because a
 * leaf has only a few items, and a string for each would be a large part of its cost.
 */
import { childOf, hasOrderedKeys, keyBytes, keyStart, type TreePage } from './pages.ts';

interface Key {
  readonly bytes: Buffer;
  readonly start: number;
  readonly length: number;
}

interface Parent {
  readonly node: TreePage;
  /** The keys by which higher branches lead to its first leaf. */
  readonly above: readonly Key[];
  next: number;
}

export class KeyOrder {
  /** By page, the keys that lead to a branch which has not been read yet. */
  readonly #above = new Map<number, readonly Key[]>();
  /** The lowest branches whose leaves are still to come, in order. */
  readonly #parents: Parent[] = [];
  #last: Key = { bytes: Buffer.alloc(0), start: 0, length: 0 };

  /** Takes each branch before its children, and returns whether its own keys are in order. */
  addBranch(node: TreePage, height: number): boolean {
    const above = this.#above.get(node.page) ?? [];
    this.#above.delete(node.page);
    if (height === 1) this.#parents.push({ node, above, next: 0 });
    else
      for (let i = 0; i < node.count; i += 1)
        this.#above.set(childOf(node, i), [...(i === 0 ? above : []), keyAt(node, i)]);
    return hasOrderedKeys(node);
  }

  /** Takes each leaf from left to right, and returns whether it is in order. */
  addLeaf(leaf: TreePage): boolean {
    const separators = this.#nextSeparators();
    if (leaf.count === 0) return true;
    const below = this.#last;
    const first = keyAt(leaf, 0);
    this.#last = keyAt(leaf, leaf.count - 1);
    if (!isAbove(first, below) || !hasOrderedKeys(leaf)) return false;
    return (
      below.length === 0 || separators.every((key) => isAbove(key, below) && !isAbove(key, first))
    );
  }

  /** Must be called before the memory of the added leaves is used again. */
  releaseLeaves(): void {
    const { bytes, start, length } = this.#last;
    this.#last = { bytes: Buffer.from(bytes.subarray(start, start + length)), start: 0, length };
  }

  #nextSeparators(): readonly Key[] {
    const parent = this.#parents[0];
    if (parent === undefined) return [];
    const { node, above, next } = parent;
    parent.next += 1;
    if (parent.next === node.count) this.#parents.shift();
    return next === 0 ? [...above, keyAt(node, next)] : [keyAt(node, next)];
  }
}

function keyAt(node: TreePage, i: number): Key {
  return { bytes: node.bytes, start: keyStart(node, i), length: keyBytes(node, i) };
}

function isAbove(high: Key, low: Key): boolean {
  const shared = Math.min(high.length, low.length);
  for (let at = 0; at < shared; at += 1) {
    const difference = (high.bytes[high.start + at] ?? 0) - (low.bytes[low.start + at] ?? 0);
    if (difference !== 0) return difference > 0;
  }
  return high.length > low.length;
}
