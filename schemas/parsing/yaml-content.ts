/**
 * Converts a YAML document to plain values. Aliases share the value that they name. The size of the
 * document with all aliases expanded is counted and limited, because a few lines of aliases can
 * expand beyond any memory. (The package's own conversion walks the whole document for each alias,
 * which takes minutes for a file with tens of thousands.)
 */
import { isAlias, isMap, isScalar, isSeq, type Pair } from 'yaml';

/** Values and characters, with all aliases written out. A fleet of 10,000 members has 3 million. */
const maxExpanded = 16 * 1024 * 1024;

/** No schema is deeper than this. The limit is needed because the walk and the schema recurse. */
const maxDepth = 100;

interface Content {
  readonly value: unknown;
  readonly size: number;
}

/** What is wrong, and at which offset of the text. */
export interface ContentProblem {
  readonly message: string;
  readonly offset: number;
}

/** A problem after which the rest of the document cannot be checked. */
class ContentFault extends Error implements ContentProblem {
  readonly offset: number;

  constructor(message: string, offset: number) {
    super(message);
    this.offset = offset;
  }
}

/** The value is valid only if there is no problem. */
export function contentOf(root: unknown): {
  readonly value: unknown;
  readonly problems: readonly ContentProblem[];
} {
  const conversion = new Conversion();
  try {
    const { value } = conversion.of(root, 0);
    return { value, problems: conversion.repeatedKeys };
  } catch (error) {
    if (!(error instanceof ContentFault)) throw error;
    return { value: null, problems: [...conversion.repeatedKeys, error] };
  }
}

class Conversion {
  /** In the order of the text. */
  readonly repeatedKeys: ContentProblem[] = [];
  /** Only complete anchors, so that an alias to its own container finds nothing. */
  readonly #anchors = new Map<string, Content>();

  of(node: unknown, depth: number): Content {
    if (depth > maxDepth)
      throw new ContentFault(`it is nested more than ${maxDepth} levels deep`, startOf(node));
    if (isAlias(node)) return this.#alias(node.source, startOf(node));
    const content = this.#plain(node, depth);
    if (content.size > maxExpanded) {
      throw new ContentFault('its aliases expand to too much data: split the file', startOf(node));
    }
    if ((isMap(node) || isSeq(node) || isScalar(node)) && node.anchor !== undefined) {
      this.#anchors.set(node.anchor, content);
    }
    return content;
  }

  #plain(node: unknown, depth: number): Content {
    if (isScalar(node)) {
      const { value } = node;
      return { value, size: typeof value === 'string' ? value.length + 1 : 1 };
    }
    if (isSeq(node)) {
      const items = node.items.map((item) => this.of(item, depth + 1));
      return { value: items.map(({ value }) => value), size: sum(items) };
    }
    if (!isMap(node)) return { value: null, size: 1 };
    const known = new Set<string>();
    const pairs = node.items.map(({ key, value }) => {
      const name = keyText(key);
      if (known.has(name)) {
        const message = `the key "${name}" is given twice`;
        this.repeatedKeys.push({ message, offset: startOf(key) });
      }
      known.add(name);
      return { name, content: this.of(value, depth + 1) };
    });
    const names = pairs.reduce((total, { name }) => total + name.length, 0);
    return {
      // Defines `__proto__` too, as a key like any other.
      value: Object.fromEntries(pairs.map(({ name, content }) => [name, content.value])),
      size: names + sum(pairs.map(({ content }) => content)),
    };
  }

  #alias(name: string, offset: number): Content {
    const content = this.#anchors.get(name);
    if (content !== undefined) return content;
    throw new ContentFault(`the alias "*${name}" refers to no complete anchor before it`, offset);
  }
}

export function keyText(key: Pair['key']): string {
  return isScalar(key) ? String(key.value) : String(key);
}

function sum(contents: readonly Content[]): number {
  return contents.reduce((total, { size }) => total + size, 1);
}

/** The offset at which a node's text begins. */
export function startOf(node: unknown): number {
  if (typeof node !== 'object' || node === null || !('range' in node)) return 0;
  const { range } = node;
  return Array.isArray(range) && typeof range[0] === 'number' ? range[0] : 0;
}
