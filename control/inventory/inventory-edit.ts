/**
 * Writes new locations into an inventory's text. It rewrites only the sources that change, and
 * keeps their form and quoting. Every other byte stays: comments, order, anchors, line ends.
 */
import { isAlias, isMap, isNode, isScalar, type Pair, type YAMLMap } from 'yaml';

import { assert, fail } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { inventorySchema } from '../../schemas/inventory.ts';
import { checkYaml } from '../../schemas/parsing/yaml-file.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { parseInventory, type DeclaredInventory } from './inventory-file.ts';
import { relocated } from './relocations.ts';
import { scalarText, sourceFields, sourceText } from './source-text.ts';

export interface SourceChanges {
  readonly text: string;
  /** For messages. */
  readonly file: string;
  /** The new sources, by `<cluster>/<member>`. */
  readonly sources: ReadonlyMap<string, InstanceUris>;
}

/** What replaces the text in `[from, to)`. */
interface Splice {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/**
 * The text with these sources, and all others as they were.
 * @throws `inventory.invalid` when the result would be refused, for example if two members on a
 *   machine would share a location
 */
export function withSources(families: FamilyRegistry, changes: SourceChanges): string {
  const { text, file } = changes;
  const moves = [...changes.sources].map(([replica, to]) => ({ replica, to }));
  const wanted = relocated(parseInventory(families, text, file), moves);
  // An alias changes with its anchor. Aliases that are then wrong are expanded.
  const anchored = new Pass(families, text, { aliases: false }).edited(wanted);
  const edited = new Pass(families, anchored, { aliases: true }).edited(wanted);
  const written = parseInventory(families, edited, `${file}, as it would be written`);
  if (canonicalJson(written) === canonicalJson(wanted)) return edited;
  const problems =
    'a source has a YAML anchor that is used elsewhere: replace the alias with its value';
  throw fail('inventory.invalid', { file, problems });
}

/** Writes out the sources that differ from the wanted ones; aliases only on request. */
class Pass {
  readonly #families: FamilyRegistry;
  readonly #text: string;
  readonly #aliases: boolean;

  constructor(families: FamilyRegistry, text: string, { aliases }: { readonly aliases: boolean }) {
    this.#families = families;
    this.#text = text;
    this.#aliases = aliases;
  }

  edited(wanted: DeclaredInventory): string {
    const checked = checkYaml(this.#text, inventorySchema);
    // An alias lost its anchor. Reading the result reports that.
    if (!checked.ok) return this.#text;
    const splices: Splice[] = [];
    for (const { cluster, members } of wanted.clusters) {
      for (const { member, source } of members) {
        const given = checked.value.clusters[cluster]?.members[member]?.source;
        const now = typeof given === 'string' ? this.#families.expand(given) : given;
        if (now === undefined || canonicalJson(now) === canonicalJson(source)) continue;
        const pair = checked.file.pairAt(['clusters', cluster, 'members', member, 'source']);
        if (pair !== null) splices.push(...this.#splices(pair, now, source));
      }
    }
    return spliced(this.#text, splices);
  }

  #splices({ key, value }: Pair, now: InstanceUris, source: InstanceUris): Splice[] {
    const hasGroup = now.groupId !== undefined;
    if (isMap(value) && hasGroup === (source.groupId !== undefined))
      return this.#fields(value, now, source);
    const first = isMap(value) ? value.items[0]?.value : value;
    const quotes = { ofKeys: quotesOf(key), ofValues: quotesOf(first) };
    return this.#splice(value, sourceText(this.#families, source, quotes));
  }

  /** Edits each field separately, so that comments between them stay. */
  #fields(map: YAMLMap, now: InstanceUris, source: InstanceUris): Splice[] {
    const before = new Map(sourceFields(now));
    const after = new Map(sourceFields(source));
    return map.items.flatMap(({ key, value }) => {
      const uri = after.get(String(key));
      if (uri === undefined || uri === before.get(String(key))) return [];
      return this.#splice(value, scalarText(uri, quotesOf(value)));
    });
  }

  #splice(node: unknown, text: string): Splice[] {
    if (isAlias(node) && !this.#aliases) return [];
    const [from, to] = rangeOf(node);
    // A block's range extends to the next line.
    return [{ from, to: from + this.#text.slice(from, to).trimEnd().length, text }];
  }
}

function quotesOf(node: unknown) {
  return isScalar(node) ? node.type : undefined;
}

/** Excludes what follows the node, because a block map's own range includes trailing comments. */
function rangeOf(node: unknown): readonly [number, number] {
  assert(isNode(node) && node.range != null, 'what was parsed has a place');
  const [from, to] = node.range;
  const last = isMap(node) && node.flow !== true ? node.items.at(-1)?.value : undefined;
  return [from, last === undefined ? to : rangeOf(last)[1]];
}

function spliced(text: string, splices: readonly Splice[]): string {
  let end = 0;
  const parts: string[] = [];
  for (const splice of splices.toSorted((a, b) => a.from - b.from)) {
    parts.push(text.slice(end, splice.from), splice.text);
    end = splice.to;
  }
  return parts.join('') + text.slice(end);
}
