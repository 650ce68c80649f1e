/**
 * Converts a YAML document to plain values. Aliases share the value that they name. The size of the
 * document with all aliases expanded is counted and limited, because a few lines of aliases can
 * expand beyond any memory. (The package's own conversion walks the whole document for each alias,
 * which takes minutes for a file with tens of thousands. It also applies the merge keys.)
 */
import { isAlias, isMap, isScalar, isSeq, type Pair, type YAMLMap } from 'yaml';

import { isObject } from './generated-values.ts';

/**
 * The limit of values and characters, with all aliases expanded. A fleet of 10,000 members has 3
 * million.
 */
const maxExpanded = 16 * 1024 * 1024;

/** The limit of values that all aliases together stand for. A schema checks each of them again. */
const maxAliased = 250_000;

const tooExpanded =
  'its aliases expand to too much data: select clusters by label, or split the file';

/** No schema is deeper than this. The limit is needed because the walk and the schema recurse. */
const maxDepth = 100;

export const tooDeep = `it is nested more than ${maxDepth} levels deep`;

/** The order of each converted map's keys, which a JavaScript object does not keep for numbers. */
const keyOrders = new WeakMap<object, readonly string[]>();

export function keysOf(map: object): readonly string[] {
  return keyOrders.get(map) ?? Object.keys(map);
}

interface Content {
  readonly value: unknown;
  readonly size: number;
  /** The number of values in this content, including the content itself. */
  readonly count: number;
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

/** Converts a document's root node. The value is valid only if there is no problem. */
export function contentOf(root: unknown): {
  readonly value: unknown;
  readonly problems: readonly ContentProblem[];
} {
  const conversion = new Conversion();
  try {
    const { value } = conversion.of(root, 0);
    return { value, problems: conversion.repeatedKeys.toSorted((a, b) => a.offset - b.offset) };
  } catch (error) {
    if (!(error instanceof ContentFault)) throw error;
    return { value: null, problems: [...conversion.repeatedKeys, error] };
  }
}

class Conversion {
  readonly repeatedKeys: ContentProblem[] = [];
  /**
   * Holds only the anchors that are completely converted, so that an alias to its own container
   * finds nothing.
   */
  readonly #anchors = new Map<string, Content>();
  #aliased = 0;

  of(node: unknown, depth: number): Content {
    if (depth > maxDepth) throw new ContentFault(tooDeep, startOf(node));
    if (isAlias(node)) return this.#alias(node.source, startOf(node));
    const content = this.#plain(node, depth);
    if (content.size > maxExpanded) throw new ContentFault(tooExpanded, startOf(node));
    if ((isMap(node) || isSeq(node) || isScalar(node)) && node.anchor !== undefined) {
      this.#anchors.set(node.anchor, content);
    }
    return content;
  }

  #plain(node: unknown, depth: number): Content {
    if (isScalar(node)) {
      // YAML 1.1, which a directive selects, reads a time as a date.
      const value = node.value instanceof Date ? node.source : node.value;
      return { value, size: typeof value === 'string' ? value.length + 1 : 1, count: 1 };
    }
    if (isSeq(node)) {
      const items = node.items.map((item) => this.of(item, depth + 1));
      return { value: items.map(({ value }) => value), ...sum(items) };
    }
    return isMap(node) ? this.#map(node, depth) : { value: null, size: 1, count: 1 };
  }

  #map({ items }: YAMLMap, depth: number): Content {
    const known = new Set<string>();
    const entries = new Map<string, unknown>();
    const contents = items.map(({ key, value }): Content => {
      const name = keyText(key);
      const content = this.of(value, depth + 1);
      if (name === '<<' && isScalar(key) && key.type === 'PLAIN') {
        for (const [merged, one] of mergedEntries(content.value, startOf(key)))
          if (!entries.has(merged)) entries.set(merged, one);
        return content;
      }
      if (known.has(name)) {
        const message = `the key "${name}" is given twice`;
        this.repeatedKeys.push({ message, offset: startOf(key) });
      }
      known.add(name);
      entries.set(name, content.value);
      return { ...content, size: content.size + name.length };
    });
    // `Object.fromEntries` defines `__proto__` as a key like any other.
    const value = Object.fromEntries(entries);
    keyOrders.set(value, [...entries.keys()]);
    return { value, ...sum(contents) };
  }

  #alias(name: string, offset: number): Content {
    const content = this.#anchors.get(name);
    if (content === undefined)
      throw new ContentFault(`the alias "*${name}" refers to no complete anchor before it`, offset);
    this.#aliased += content.count;
    if (this.#aliased > maxAliased) throw new ContentFault(tooExpanded, offset);
    return content;
  }
}

/** The entries of a merge key's maps. The first of each name counts (yaml.org/type/merge). */
function mergedEntries(value: unknown, offset: number): (readonly [string, unknown])[] {
  return (Array.isArray(value) ? (value as unknown[]) : [value]).flatMap((map) => {
    if (!isObject(map) || Array.isArray(map))
      throw new ContentFault('"<<" must have a map, or a list of maps', offset);
    return keysOf(map).map((name) => [name, map[name]] as const);
  });
}

export function keyText(key: Pair['key']): string {
  return isScalar(key) ? String(key.value) : String(key);
}

function sum(contents: readonly Content[]): Omit<Content, 'value'> {
  return {
    size: contents.reduce((total, { size }) => total + size, 1),
    count: contents.reduce((total, { count }) => total + count, 1),
  };
}

/** The offset at which a node's text begins. */
export function startOf(node: unknown): number {
  if (typeof node !== 'object' || node === null || !('range' in node)) return 0;
  const { range } = node;
  return Array.isArray(range) && typeof range[0] === 'number' ? range[0] : 0;
}
