/**
 * Declarative files: YAML (JSON is YAML too), checked by a zod schema, each problem with its
 * position. Keys must be unique strings; anchors and aliases may be used, within bounds
 * (yaml-content.ts).
 */
import {
  isMap,
  isNode,
  isSeq,
  LineCounter,
  parseDocument,
  type Document,
  type Pair,
  type YAMLMap,
} from 'yaml';
import type { z } from 'zod';

import { inPlainWords } from './plain-issue.ts';
import { repeatedKey } from './repeated-key.ts';
import { maxFileBytes, tooLarge } from './text-file.ts';
import { contentOf, keyText, startOf, type ContentProblem } from './yaml-content.ts';
import { falseSpace, markdownFence, withPlainSpaces } from './yaml-paste.ts';

/** Nobody fixes more problems than this at once. */
const maxProblems = 20;

/** No schema has a map below so many levels. */
const deepestMap = 16;

/** A problem in a file, with its line and column counted from 1. */
export interface FileProblem {
  readonly line: number;
  readonly column: number;
  /** Keys and positions from the top. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

export type Checked<Value> =
  | { readonly ok: true; readonly value: Value; readonly file: YamlFile }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

interface Parsed {
  readonly text: string;
  readonly document: Document;
  readonly lines: LineCounter;
}

/** A parsed file, for checks beyond its schema. */
export class YamlFile {
  readonly #parse: () => Parsed;
  readonly #json: unknown;
  #parsed: Parsed | null = null;
  /** An index of each map that was looked up, because the package scans all pairs for each key. */
  readonly #pairs = new WeakMap<YAMLMap, ReadonlyMap<string, Pair>>();

  /** If `json` gives the content, positions are computed only on demand. */
  constructor(parse: () => Parsed, json: unknown = null) {
    this.#parse = parse;
    this.#json = json;
  }

  get #document(): Document {
    return (this.#parsed ??= this.#parse()).document;
  }

  get #lines(): LineCounter {
    return (this.#parsed ??= this.#parse()).lines;
  }

  problem(path: readonly (string | number)[], message: string): FileProblem {
    return { ...this.#placeOf(path), path, message };
  }

  /** Names in the order in which the file has them, which no JavaScript object keeps. */
  keysAt(path: readonly (string | number)[]): string[] {
    if (this.#json !== null) return keysIn(this.#json, path);
    const node = this.#nodeAt(path);
    return isMap(node) ? [...this.#pairsOf(node).keys()] : [];
  }

  /**
   * The key and value as written; null if there is none, or if the path passes through an alias.
   */
  pairAt(path: readonly (string | number)[]): Pair | null {
    const holder = this.#nodeAt(path.slice(0, -1));
    return (isMap(holder) && this.#pairsOf(holder).get(String(path.at(-1)))) || null;
  }

  #nodeAt(path: readonly (string | number)[]): unknown {
    let node: unknown = this.#document.contents;
    for (const name of path) {
      if (isMap(node)) node = this.#pairsOf(node).get(String(name))?.value;
      else node = isSeq(node) ? node.items[Number(name)] : undefined;
    }
    return node;
  }

  #pairsOf(map: YAMLMap): ReadonlyMap<string, Pair> {
    const known = this.#pairs.get(map);
    if (known !== undefined) return known;
    const pairs = new Map(map.items.map((pair) => [keyText(pair.key), pair]));
    this.#pairs.set(map, pairs);
    return pairs;
  }

  /** The position of the key if the path ends in one, and otherwise of its container. */
  #placeOf(path: readonly (string | number)[]) {
    for (let depth = path.length; depth > 0; depth -= 1) {
      const part = path.slice(0, depth);
      const node = this.pairAt(part)?.key ?? this.#nodeAt(part);
      if (isNode(node)) return placeAt(this.#lines, startOf(node));
    }
    return placeAt(this.#lines, startOf(this.#document.contents));
  }
}

function keysIn(json: unknown, path: readonly (string | number)[]): string[] {
  let at: unknown = json;
  for (const name of path) at = isObject(at) && Object.hasOwn(at, name) ? at[name] : null;
  return isObject(at) ? Object.keys(at) : [];
}

function isObject(value: unknown): value is Readonly<Record<string | number, unknown>> {
  return typeof value === 'object' && value !== null;
}

/** Formats the problem as one line. */
export function problemText({ line, column, path, message }: FileProblem): string {
  const where = `line ${line}, column ${column}`;
  return path.length === 0 ? `${where}: ${message}` : `${where}: ${path.join('.')}: ${message}`;
}

/** Formats the problems, with one line for each. */
export function problemsText(problems: readonly FileProblem[]): string {
  return problems.slice(0, maxProblems).map(problemText).join('\n  ');
}

/** Parses and checks; never throws for invalid content. */
export function checkYaml<Value>(text: string, schema: z.ZodType<Value>): Checked<Value> {
  if (text.length > maxFileBytes) return refused([{ ...start, path: [], message: tooLarge }]);
  const json = plainJson(text);
  if (json !== null && droppedKey(json) === null) {
    const parsed = schema.safeParse(withoutEditorSchema(json), inPlainWords);
    const file = new YamlFile(() => parseYaml(text), json);
    if (parsed.success) return { ok: true, value: parsed.data, file };
  }
  const found = parseYaml(text);
  const checked = checkParsed(found, schema);
  if (checked.ok) return checked;
  const pasted = markdownFence(text) ?? harmfulSpace(text, { schema, problems: checked.problems });
  if (pasted === null) return checked;
  return refused([{ ...placeAt(found.lines, pasted.offset), path: [], message: pasted.message }]);
}

/** A false space is reported only if replacing it changes or removes the file's problems. */
function harmfulSpace(
  text: string,
  { schema, problems }: { readonly schema: z.ZodType; readonly problems: readonly FileProblem[] },
): ContentProblem | null {
  const space = falseSpace(text);
  if (space === null) return null;
  const without = checkParsed(parseYaml(withPlainSpaces(text)), schema);
  const isSame = !without.ok && messagesOf(without.problems) === messagesOf(problems);
  return isSame ? null : space;
}

function messagesOf(problems: readonly FileProblem[]): string {
  return problems.map(({ line, message }) => `${line} ${message}`).join('\n');
}

/** Finds a name that is a whole number, which JavaScript objects order before all other keys. */
const numberAsKey = /"\d+"\s*:/;

/**
 * The content of a JSON text that has no problems to report, which is parsed a hundred times faster
 * than YAML. Null for any other text.
 */
function plainJson(text: string): unknown {
  if (!/^\ufeff?\s*\{/.test(text) || numberAsKey.test(text)) return null;
  const json = text.replace(/^\ufeff/, '');
  try {
    const content: unknown = JSON.parse(json);
    return repeatedKey(json) === null ? content : null;
  } catch {
    return null;
  }
}

function parseYaml(text: string): Parsed {
  const lines = new LineCounter();
  // A carriage return alone ends a line too (YAML 1.2, 5.4), but not for the package.
  const document = parseDocument(text.replaceAll(/\r(?!\n)/g, '\n'), {
    lineCounter: lines,
    prettyErrors: false,
    stringKeys: true,
    // The package compares each key with all before it; `contentOf` finds those given twice.
    uniqueKeys: false,
    version: '1.2',
  });
  return { text, document, lines };
}

function checkParsed<Value>(found: Parsed, schema: z.ZodType<Value>): Checked<Value> {
  const { document, lines } = found;
  const file = new YamlFile(() => found);
  const at = (offset: number, message: string) => ({
    ...placeAt(lines, offset),
    path: [],
    message,
  });
  const syntax = [...document.errors, ...document.warnings];
  // Between braces YAML reads such a comment as a key, or as part of a key.
  if (syntax.length > 0 || found.text.trimStart().startsWith('{')) {
    const comment = falseComment.exec(found.text);
    if (comment !== null) {
      const offset = comment.index + comment[0].length - 2;
      return refused([at(offset, 'comments start with "#": use that, or remove the comment')]);
    }
  }
  if (syntax.length > 0) {
    return refused(syntax.map(({ pos, message }) => at(pos[0], message)));
  }
  if (document.contents === null)
    return refused([at(0, 'it contains only comments or white space')]);
  const { value, problems } = contentOf(document.contents);
  if (problems.length > 0) {
    return refused(problems.map(({ offset, message }) => at(offset, message)));
  }
  const dropped = droppedKey(value);
  if (dropped !== null)
    return refused([file.problem(dropped, 'this name cannot be used: choose another')]);
  const parsed = schema.safeParse(withoutEditorSchema(value), inPlainWords);
  if (parsed.success) return { ok: true, value: parsed.data, file };
  return refused(problemsOf(file, parsed.error.issues));
}

/** The path of a key named `__proto__`, which zod would silently drop from a map. */
function droppedKey(content: unknown, depth = 0): string[] | null {
  if (!isObject(content) || depth > deepestMap) return null;
  for (const [key, value] of Object.entries(content)) {
    const below = key === '__proto__' ? [] : droppedKey(value, depth + 1);
    if (below !== null) return [key, ...below];
  }
  return null;
}

/** Finds a JavaScript-style comment outside strings, as some editors allow in JSON. */
const falseComment = /(?:^|[{}[\],"\d])[ \t]*(?:\/\/|\/\*)(?=[^"\n]*$)/m;

/** `"$schema"` at the top of a file tells an editor how to check it. It is not a setting. */
function withoutEditorSchema(content: unknown): unknown {
  if (typeof content !== 'object' || content === null || Array.isArray(content)) return content;
  const { $schema, ...settings } = content as Readonly<Record<string, unknown>>;
  return typeof $schema === 'string' ? settings : content;
}

const start = { line: 1, column: 1 } as const;

function refused(problems: readonly FileProblem[]) {
  return { ok: false, problems: problems.slice(0, maxProblems) } as const;
}

function placeAt(lines: LineCounter, offset: number) {
  const { line, col } = lines.linePos(offset);
  return { line: Math.max(line, 1), column: Math.max(col, 1) };
}

function problemsOf(file: YamlFile, issues: readonly z.core.$ZodIssue[]): FileProblem[] {
  return issues
    .flatMap((issue) => flatten(issue))
    .map(({ path, message }) => file.problem(path, message));
}

interface Flat {
  readonly path: readonly (string | number)[];
  readonly message: string;
}

/** For a union, reports the problems of the alternative that matched best. */
function flatten(issue: z.core.$ZodIssue, above: readonly (string | number)[] = []): Flat[] {
  const path = [
    ...above,
    ...issue.path.map((part) => (typeof part === 'number' ? part : String(part))),
  ];
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => ({
      path: [...path, key],
      message: `"${key}" is not a known key`,
    }));
  }
  if (issue.code === 'invalid_key') {
    return issue.issues.map(({ message }) => ({ path, message }));
  }
  if (issue.code !== 'invalid_union' || issue.errors.length === 0)
    return [{ path, message: issue.message }];
  const ways = issue.errors.map((errors) => errors.flatMap((error) => flatten(error, path)));
  const deepest = ways.filter((flats) => flats.every((flat) => flat.path.length > path.length));
  const [meant] = deepest;
  if (deepest.length === 1 && meant !== undefined) return meant;
  const messages = new Set(ways.flat().map(({ message }) => message));
  return [{ path, message: [...messages].join('; or: ') }];
}
