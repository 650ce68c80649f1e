/**
 * A hook of Node's module loader, as `replace-modules.ts`. It replaces the modules by which the
 * storage host reaches its sockets, its child processes and /proc.
 */
import type { LoadHook, ResolveHook } from 'node:module';

const host = new URL('../../../host/', import.meta.url).href;

/** By the importer within `host/`, and what it imports. */
const replacements: readonly { from: RegExp; imported: RegExp; by: string }[] = [
  {
    from: /^(storage-host|protocol\/admin-client|proto\/)/,
    imported: /^@grpc\/grpc-js$/,
    by: 'grpc',
  },
  { from: /^storage-host/, imported: /^node:(net|fs\/promises)$|client-listener/, by: 'sockets' },
  {
    from: /\/(reopen|restart)-check/,
    imported: /^node:child_process$|\/run-command\.js$/,
    by: 'host-children',
  },
  { from: /\/replaced-files/, imported: /^node:fs$/, by: 'host-process' },
  { from: /\/external-snapshots/, imported: /\/open-files\.js$/, by: 'host-process' },
  { from: /\/host-activity/, imported: /^node:perf_hooks$/, by: 'host-process' },
];

export const resolve: ResolveHook = (specifier, context, next) => {
  const importer = context.parentURL?.split(host)[1] ?? '';
  const row = replacements.find((one) => one.from.test(importer) && one.imported.test(specifier));
  if (row === undefined) return next(specifier, context);
  return { url: new URL(`${row.by}.js`, import.meta.url).href, shortCircuit: true };
};

export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  const rewrite = rewritten.get(url);
  if (rewrite === undefined) return loaded;
  return { ...loaded, source: rewrite(Buffer.from(loaded.source as Uint8Array).toString()) };
};

const rewritten = new Map([
  [`${host}protocol/admin-client.js`, withoutLateImports],
  [`${host}disk-checks/digest-process.js`, asFunction],
  [`${host}disk-checks/reopen-process.js`, asFunction],
]);

/**
 * Replaces dynamic imports with static ones, because each `import()` would wait for this loader's
 * thread, in real time.
 */
function withoutLateImports(text: string): string {
  const late = [...text.matchAll(/\bimport\(('[^']+')\)/g)];
  const source = late.reduce((rest, [call], i) => rest.replace(call, `late${i}`), text);
  return source + late.map(([, from], i) => `\nimport * as late${i} from ${from};`).join('');
}

/** Wraps a child's program in a function whose parameters hide the real process and disks. */
function asFunction(text: string): string {
  const imports = /^import [^;]+;$/gm;
  const head = 'export async function run({ process, nodeFileLayer, defaultFamilies }) {';
  return [...(text.match(imports) ?? []), head, text.replaceAll(imports, ''), '}'].join('\n');
}
