/**
 * A hook of Node's module loader (`module.register`). It gives the product simulated versions of
 * the modules by which it reaches Temporal, child processes, timers and the kernel's mount table.
 * Everything else runs as it ships, except that decisions.ts observes each workflow's decisions.
 */
import type { LoadHook, ResolveHook } from 'node:module';

/** By what the product imports; `from` limits a row to some importers. */
const replacements: readonly { imported: RegExp; from?: RegExp; by: string }[] = [
  { imported: /^@temporalio\/workflow$/, by: 'temporal-workflow' },
  { imported: /^@temporalio\/activity$/, by: 'temporal-activity' },
  { imported: /^node:timers\/promises$/, by: 'timers' },
  { imported: /\/(hook-runner|runnable-command)\.js$/, by: 'hooks' },
  { imported: /\/shared\/actions\.js$/, by: 'decisions' },
  { imported: /^node:fs\/promises$/, from: /\/(mount-points|free-space)\.js$/, by: 'kernel' },
];

const dist = new URL('../../../', import.meta.url).href;

export const resolve: ResolveHook = (specifier, context, next) => {
  const importer = context.parentURL ?? '';
  const isProduct = importer.startsWith(dist) && !importer.startsWith(`${dist}test/`);
  const row = replacements.find(
    ({ imported, from }) => isProduct && imported.test(specifier) && (from?.test(importer) ?? true),
  );
  if (row === undefined) return next(specifier, context);
  return { url: new URL(`${row.by}.js`, import.meta.url).href, shortCircuit: true };
};

/** Modules that load another one on demand while a simulation runs. */
const loadsLate = /\/(storage|worker)\/.*\/(record-store|snapshot-tree|rescue-watch)\.js$/;

/** Each `import()` waits for this loader's thread, in real time. So these become static imports. */
export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  if (!loadsLate.test(url)) return loaded;
  const imports: string[] = [];
  const text = Buffer.from(loaded.source as Uint8Array).toString();
  const source = text.replaceAll(/\bimport\(('[^']+')\)/g, (_, specifier: string) => {
    imports.push(`import * as late${imports.length} from ${specifier};`);
    return `late${imports.length - 1}`;
  });
  return { ...loaded, source: [source, ...imports].join('\n') };
};
