/**
 * Declarative files: YAML (JSON is YAML too), checked by a zod schema, each problem with its
 * position. Keys must be unique strings; anchors, aliases and merge keys may be used, within bounds
 * (yaml-content.ts).
 */
import {
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
  type Pair,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import type { z } from 'zod';

import { isObject, maxProblems, readGenerated, valueAt } from './generated-values.ts';
import { repeatedKey } from './repeated-key.ts';
import { maxFileBytes, tooLarge } from './text-file.ts';
import {
  contentOf,
  keysOf,
  keyText,
  startOf,
  tooDeep,
  type ContentProblem,
} from './yaml-content.ts';
import { falseSpace, markdownFence, withPlainSpaces } from './yaml-paste.ts';

/** No schema has a map that is nested more deeply than this. */
const deepestMap = 16;

/** A problem in a file, with its line and column counted from 1. */
export interface FileProblem {
  readonly line: number;
  readonly column: number;
  /** The keys and indexes that lead from the top of the file to the problem. */
  readonly path: readonly (string | number)[];
  readonly message: string;
}

export type Checked<Value> =
  | { readonly ok: true; readonly value: Value; readonly file: YamlFile }
  | { readonly ok: false; readonly problems: readonly FileProblem[] };

interface Parsed {
  readonly text: string;
  /** The contents of the file's document. Null if the file has no document. */
  readonly root: unknown;
  readonly syntax: readonly ContentProblem[];
  readonly lines: LineCounter;
}

/** A parsed file, for checks beyond its schema. */
export class YamlFile {
  readonly #parse: () => Parsed;
  readonly #content: unknown;
  #parsed: Parsed | null = null;
  /** An index of each map that was looked up, because the package scans all pairs for each key. */
  readonly #pairs = new WeakMap<YAMLMap, ReadonlyMap<string, Pair>>();

  /** Positions are computed only on demand. */
  constructor(parse: () => Parsed, content: unknown) {
    this.#parse = parse;
    this.#content = content;
  }

  get #root(): unknown {
    return (this.#parsed ??= this.#parse()).root;
  }

  get #lines(): LineCounter {
    return (this.#parsed ??= this.#parse()).lines;
  }

  problem(path: readonly (string | number)[], message: string): FileProblem {
    return { ...this.#placeOf(path), path, message };
  }

  /** Names in the order in which the file has them, which no JavaScript object keeps. */
  keysAt(path: readonly (string | number)[]): readonly string[] {
    const map = valueAt(this.#content, path);
    return isObject(map) ? keysOf(map) : [];
  }

  /**
   * The key and value as written; null if there is none, or if the path passes through an alias.
   */
  pairAt(path: readonly (string | number)[]): Pair | null {
    const holder = this.#nodeAt(path.slice(0, -1));
    return (isMap(holder) && this.#pairsOf(holder).get(String(path.at(-1)))) || null;
  }

  #nodeAt(path: readonly (string | number)[]): unknown {
    let node: unknown = this.#root;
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
    return placeAt(this.#lines, startOf(this.#root));
  }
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

/** A schema, or a function that chooses one by the content. */
type SchemaOf<Value> = z.ZodType<Value> | ((content: unknown) => z.ZodType<Value>);

/** Parses and checks; never throws for invalid content. */
export function checkYaml<Value>(text: string, schema: SchemaOf<Value>): Checked<Value> {
  if (text.length > maxFileBytes) return refused([{ ...start, path: [], message: tooLarge }]);
  const json = plainJson(text);
  if (json !== null && droppedKey(json) === null) {
    const checked = checkContent(new YamlFile(() => parseYaml(text), json), json, schema);
    if (checked.ok || falseSpace(text) === null) return checked;
  }
  const found = parseYaml(text);
  const checked = checkParsed(found, schema);
  if (checked.ok) return checked;
  const pasted = markdownFence(text) ?? harmfulSpace(text, { schema, problems: checked.problems });
  if (pasted === null) return checked;
  return refused([{ ...placeAt(found.lines, pasted.offset), path: [], message: pasted.message }]);
}

/**
 * Finds a harmful false space. Such a space is reported only if replacing it changes or removes the
 * file's problems.
 */
function harmfulSpace(
  text: string,
  {
    schema,
    problems,
  }: { readonly schema: SchemaOf<unknown>; readonly problems: readonly FileProblem[] },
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
  try {
    return { text, lines, ...documentOf(text, lines) };
  } catch (error) {
    // The parser of the `yaml` package recurses for each level that ends.
    if (!(error instanceof RangeError)) throw error;
    return { text, lines, root: null, syntax: [{ offset: 0, message: tooDeep }] };
  }
}

function documentOf(text: string, lines: LineCounter): Pick<Parsed, 'root' | 'syntax'> {
  // A carriage return alone ends a line too (YAML 1.2, 5.4), but the `yaml` package does not treat
  // it so.
  const documents = parseAllDocuments(text.replaceAll(/\r(?!\n)/g, '\n'), {
    lineCounter: lines,
    prettyErrors: false,
    stringKeys: true,
    // The package compares each key with all earlier keys. `contentOf` finds duplicate keys
    // instead.
    uniqueKeys: false,
    version: '1.2',
  });
  const errors = documents.flatMap((one) => [...one.errors, ...one.warnings]);
  const syntax = errors.slice(0, maxProblems).map(syntaxProblem);
  // Helm leaves an empty document for each template that renders nothing.
  const [root = null, second] = documents
    .map(({ contents }) => contents)
    .filter((one) => one !== null && !(isScalar(one) && one.value === null));
  if (second !== undefined && syntax.length === 0) {
    const message = 'a second document begins here: join the documents, and remove the "---"';
    syntax.push({ offset: startOf(second), message });
  }
  const deep = syntax.find(({ message }) => message === tooDeep);
  return { root, syntax: deep === undefined ? syntax : [deep] };
}

/** Replacements for the messages of the `yaml` package that mention its options or its stack. */
const ownMessages: Partial<Record<YAMLError['code'], string>> = {
  NON_STRING_KEY: 'a key must be text: if this is a template’s "{{ … }}", render the file first',
  RESOURCE_EXHAUSTION: tooDeep,
};

function syntaxProblem({ code, pos, message }: YAMLError): ContentProblem {
  return { offset: pos[0], message: ownMessages[code] ?? message };
}

function checkParsed<Value>(found: Parsed, schema: SchemaOf<Value>): Checked<Value> {
  const { root, syntax, lines } = found;
  const at = (offset: number, message: string) => ({
    ...placeAt(lines, offset),
    path: [],
    message,
  });
  // Between braces YAML reads such a comment as a key, or as part of a key.
  if (syntax.length > 0 || found.text.trimStart().startsWith('{')) {
    const comment = falseComment.exec(found.text);
    if (comment !== null) {
      const offset = comment.index + comment[0].length - 2;
      return refused([at(offset, 'comments start with "#": use that, or remove the comment')]);
    }
  }
  if (syntax.length > 0) {
    return refused(syntax.map(({ offset, message }) => at(offset, message)));
  }
  if (root === null) return refused([at(0, 'it contains only comments or white space')]);
  const { value, problems } = contentOf(root);
  if (problems.length > 0) {
    return refused(problems.map(({ offset, message }) => at(offset, message)));
  }
  const file = new YamlFile(() => found, value);
  const dropped = droppedKey(value);
  if (dropped !== null)
    return refused([file.problem(dropped, 'this name cannot be used: choose another')]);
  return checkContent(file, value, schema);
}

function checkContent<Value>(
  file: YamlFile,
  content: unknown,
  schemaOf: SchemaOf<Value>,
): Checked<Value> {
  const schema = typeof schemaOf === 'function' ? schemaOf(content) : schemaOf;
  const read = readGenerated(schema, withoutEditorSchema(content));
  if (read.ok) return { ...read, file };
  const shown = read.problems.slice(0, maxProblems);
  return refused(shown.map(({ path, message }) => file.problem(path, message)));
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
