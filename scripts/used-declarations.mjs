// Reduces the compiler's declaration files to what one entry uses. A file that declares a report
// often declares its Temporal client too, and a compiler would load the SDK for that. The tools
// that bundle declarations need TypeScript's former API, or a later Node.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { parseSync } from 'vite';

/**
 * @typedef {object} Part A declaration, or one name of an import or export.
 * @property {string} text
 * @property {string[]} names the names that it gives in its file
 * @property {{ from?: string, name: string }[]} uses without `from`, a name in the same file
 */

/**
 * @param {string} entry the path of a declaration file
 * @returns {{ files: Map<string, string>, packages: Map<string, string> }} each file's reduced
 *   text, and each package that is still imported, with a file that does so
 */
export function usedDeclarations(entry) {
  const [parts, used, packages] = [new Map(), new Set(), new Map()];
  const use = (file, name) => {
    if (!parts.has(file)) parts.set(file, partsOf(file));
    for (const part of parts.get(file)) {
      if (used.has(part) || !(name === '*' || part.names.includes(name))) continue;
      used.add(part);
      for (const { from, name: next } of part.uses) {
        if (from === undefined) use(file, next);
        else if (!from.startsWith('.')) packages.set(from, file);
        else use(join(dirname(file), from.replace(/\.[jt]s$/, '.d.ts')), next);
      }
    }
    for (const { from } of parts.get(file).flatMap((part) => part.passes ?? []))
      use(join(dirname(file), from.replace(/\.[jt]s$/, '.d.ts')), name);
  };
  use(entry, '*');
  const files = new Map();
  for (const [file, all] of parts) {
    const kept = all.filter((part) => used.has(part) || part.passes).map(({ text }) => text);
    files.set(file, [...kept, 'export {};\n'].join('\n'));
  }
  return { files, packages };
}

/** @returns {(Part & { passes?: { from: string } })[]} `passes` marks an `export *` */
function partsOf(file) {
  const source = readFileSync(file, 'utf8');
  const { body } = parseSync(file, source).program;
  return body.flatMap((node, i) => {
    const from = node.source?.value;
    // With the comment before it.
    const text = source.slice(body[i - 1]?.end ?? 0, node.end).trim();
    if (node.type === 'ExportAllDeclaration')
      return { text, names: [], uses: [], passes: { from } };
    if (node.specifiers !== undefined && !node.declaration)
      return node.specifiers.map((one) =>
        specifierPart(node, one, source.slice(one.start, one.end)),
      );
    const declared = node.declaration ?? node;
    const names = (declared.declarations ?? [declared]).map(({ id }) => id.name);
    return { text, names, uses: usesIn(declared) };
  });
}

/** @returns {Part} */
function specifierPart({ source, importKind, exportKind }, { local, imported, exported }, written) {
  const from = source?.value;
  const text = [
    exported ? 'export' : 'import',
    (importKind ?? exportKind) === 'type' && 'type',
    (imported ?? exported) ? `{ ${written} }` : written,
    from && `from '${from}'`,
  ];
  const name = exported ? local.name : (imported?.name ?? '*');
  return {
    text: `${text.filter(Boolean).join(' ')};`,
    names: [(exported ?? local).name],
    uses: [{ from, name }],
  };
}

/** @returns {Part['uses']} */
function usesIn(node) {
  if (typeof node !== 'object' || node === null) return [];
  const inner = Object.values(node).flatMap(usesIn);
  if (node.type === 'TSImportType')
    return [{ from: node.source.value, name: firstName(node.qualifier) ?? '*' }, ...inner];
  const { typeName, exprName, expression, superClass, computed, key } = node;
  const name = firstName(typeName || exprName || expression || superClass || (computed && key));
  return name === undefined ? inner : [{ name }, ...inner];
}

/** `a` of `a.b.c`. */
function firstName(node) {
  return node ? (node.name ?? firstName(node.left ?? node.object)) : undefined;
}
