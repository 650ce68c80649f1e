/** Lists the mutants of source files, and the quick test files that can reach them. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { dirname, join } from 'node:path';

import { filesOf } from '../setup/suites.ts';
import { sitesIn, type Site } from './sites.ts';

/** The code that protects data, quorum or permissions. */
export const safetyChecks: readonly string[] = [
  'activities/steps',
  'api/auth',
  'core/migration/rollback-verdict.ts',
  'core/raft/quorum.ts',
  'core/raft/stop-verdict.ts',
  'core/situation',
  'host/mirror',
  'host/side-files',
  'storage/binding',
  'storage/engines',
  'storage/equivalence',
  ...['hashicorp', 'local', 'rocksdb', 'sqlite'].map(
    (name) => `storage/families/${name}/engine.ts`,
  ),
  'storage/replication',
  'worker/recovery',
  'workflows',
];

export type Condition = NamedSite & { readonly id: number };

type NamedSite = Site & {
  /** The compiled file. */
  readonly file: string;
  /** Its location in the source, and its text. */
  readonly name: string;
};

export interface Mutant {
  /** As switch.ts expects it. */
  readonly key: string;
  readonly name: string;
}

/** @param paths folders, source files, or single lines as `file.ts:12` */
export function conditionsOf(paths: readonly string[]): Condition[] {
  const found = paths.flatMap((given) => {
    const [path = '', line] = given.split(':');
    const conditions = (existsSync(path) ? sourcesAt(path) : [])
      .flatMap(conditionsOfFile)
      .filter(({ name }) => line === undefined || name.startsWith(`${given}:`));
    if (conditions.length === 0)
      throw new Error(
        `${given} has nothing to mutate. Name a folder, a source file or file.ts:line.`,
      );
    return conditions;
  });
  const distinct = new Map(found.map((it) => [`${it.name} ${it.start}`, it]));
  return [...distinct.values()].map((condition, id) => ({ ...condition, id }));
}

export function mutantsOf({ id, name, kind }: Condition): Mutant[] {
  if (kind !== 'condition') return [{ key: `${id}:true`, name }];
  return [true, false].map((value) => ({ key: `${id}:${value}`, name: `${name} -> ${value}` }));
}

function sourcesAt(path: string): string[] {
  if (statSync(path).isFile()) return /(?<!\.d)\.ts$/.test(path) ? [path] : [];
  return readdirSync(path)
    .toSorted()
    .flatMap((name) => sourcesAt(join(path, name)));
}

function compiled(source: string): string {
  return join('dist', source).replace(/\.ts$/, '.js');
}

function conditionsOfFile(source: string): NamedSite[] {
  const file = compiled(source);
  const code = readFileSync(file, 'utf8');
  const map = new SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')));
  return sitesIn(code).map((site) => {
    const { start, end } = site;
    const lines = code.slice(0, start).split('\n');
    const at = map.findEntry(lines.length - 1, lines.at(-1)?.length ?? 0);
    const location = 'originalLine' in at ? `${at.originalLine + 1}:${at.originalColumn + 1}` : '';
    const text = `${code.slice(start, end)}${changeText(site)}`.replaceAll(/\s+/g, ' ');
    return { ...site, file, name: `${source}:${location} ${text}` };
  });
}

function changeText(site: Site): string {
  if (site.kind === 'boundary') return ` -> ${site.shifted}`;
  return { condition: '', omission: ' -> deleted', order: ' -> one statement earlier' }[site.kind];
}

/** The compiled quick files that import one of the modules, or that may start the command line. */
export function quickFilesReaching(modules: ReadonlySet<string>): string[] {
  const reaches = (test: string): boolean => {
    const imported = new Set([test]);
    for (const file of imported) {
      const code = existsSync(file) ? readFileSync(file, 'utf8') : '';
      if (modules.has(file) || code.includes('quorumshift.mjs')) return true;
      for (const [, path = ''] of code.matchAll(/['"](\.[\w./-]+\.js)['"]/g))
        imported.add(join(dirname(file), path));
    }
    return false;
  };
  return filesOf('quick')
    .map((file) => compiled(join('test', file)))
    .filter(reaches);
}
