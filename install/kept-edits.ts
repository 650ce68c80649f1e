/** Changes a configuration without losing what an operator has changed in it (ENROLL-5). Pure. */
import { isDeepStrictEqual } from 'node:util';

import { parse, parseDocument } from 'yaml';

import { replicaText, type ReplicaName } from '../core/ids.ts';

export type Settings = Record<string, unknown>;

const isSettings = (value: unknown): value is Settings =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const namesIn = (...all: Settings[]): string[] => [
  ...new Set(all.flatMap((one) => Object.keys(one))),
];

/** As written, without defaults. */
export function settingsIn(text = '{}'): Settings {
  return parse(text) as Settings;
}

/** Empty unless the value has settings of its own. */
export function within(value: unknown): Settings {
  return isSettings(value) ? value : {};
}

/**
 * A three-way merge, in which the operator wins. Undefined is an absent setting.
 * @param last what the last run wanted
 */
export function merged(last: unknown, present: unknown, wanted: unknown): unknown {
  if (isDeepStrictEqual(last, present)) return wanted;
  if (!isSettings(last) || !isSettings(present) || !isSettings(wanted)) return present;
  const entries = namesIn(present, wanted).map((name) => [
    name,
    merged(last[name], present[name], wanted[name]),
  ]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** The lists that clusters share on a machine, with the wanted items added. */
export function unitedLists(present: Settings, wanted: Settings): Settings {
  type Item = string | ReplicaName;
  const itemsOf = (list: unknown): Item[] => (Array.isArray(list) ? (list as Item[]) : []);
  const nameOf = (item: Item): string => (typeof item === 'string' ? item : replicaText(item));
  const lists = ['roots', 'familyModules', 'replicas'].flatMap((name) => {
    const own = itemsOf(present[name]);
    const added = itemsOf(wanted[name]).filter((item) => !own.map(nameOf).includes(nameOf(item)));
    return own.length + added.length === 0 ? [] : [[name, [...own, ...added]] as const];
  });
  return Object.fromEntries(lists);
}

/** The text with these settings. A file in YAML keeps its comments. */
export function withSettings(text: string | undefined, settings: Settings): string {
  const present = settingsIn(text);
  if (text !== undefined && isDeepStrictEqual(present, settings)) return text;
  if (text === undefined || isJson(text)) return `${JSON.stringify(settings, null, 2)}\n`;
  const document = parseDocument(text);
  const update = (path: string[], before: unknown, after: unknown): void => {
    if (isSettings(before) && isSettings(after))
      for (const name of namesIn(before, after)) update([...path, name], before[name], after[name]);
    else if (after === undefined) document.deleteIn(path);
    else if (!isDeepStrictEqual(before, after)) document.setIn(path, document.createNode(after));
  };
  update([], present, settings);
  return document.toString();
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text.trim());
    return true;
  } catch {
    return false;
  }
}
