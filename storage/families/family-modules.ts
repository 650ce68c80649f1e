/**
 * Adds the families of modules to a registry (FAM-6). Only a machine's own configuration and the
 * command line name modules. Nothing that arrives from a workflow or through the API may reach
 * this file, because loading a module runs its code.
 */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

import { fail, messageOf } from '../../core/errors.ts';
import type { Family } from '../contracts.ts';
import { FamilyRegistry } from '../family-registry.ts';
import { isScheme } from '../uris/instance-uris.ts';

/** The fields that every family has, with their types. */
const requiredFields = {
  name: 'string',
  formatVersion: 'string',
  limits: 'object',
  expand: 'function',
  places: 'function',
  relocate: 'function',
  open: 'function',
  stage: 'function',
  occupied: 'function',
} as const satisfies Partial<Record<keyof Family, string>>;

/**
 * @param modules paths of JavaScript files, or names of packages installed beside Quorumshift
 * @throws `family.module-invalid`
 */
export async function withFamilyModules(
  base: FamilyRegistry,
  modules: readonly string[] = [],
): Promise<FamilyRegistry> {
  let registry = base;
  for (const module of new Set(modules.map(absoluteIfPath))) {
    for (const family of await familiesOf(module)) {
      const reason = problemOf(family, registry);
      if (reason !== null) throw fail('family.module-invalid', { module, reason });
      const loaded = [...new Set([...registry.modules, module])];
      registry = new FamilyRegistry([...registry.families, family], { modules: loaded });
    }
  }
  return registry;
}

/** A child process loads the same modules, maybe from another working directory. */
function absoluteIfPath(module: string): string {
  return /^\.{0,2}\/|\.[cm]?js$/.test(module) ? resolve(module) : module;
}

async function familiesOf(module: string): Promise<Family[]> {
  const specifier = module.startsWith('/') ? pathToFileURL(module).href : module;
  const loading = import(/* @vite-ignore */ specifier) as Promise<object>;
  const exported = await loading.catch((cause: unknown) => {
    const reason = messageOf(cause).split('\n')[0] ?? '';
    throw fail('family.module-invalid', { module, reason }, { cause });
  });
  const families = [...new Set<unknown>(Object.values(exported))].filter(hasSchemes);
  if (families.length > 0) return families;
  throw fail('family.module-invalid', { module, reason: 'it exports no Family' });
}

function hasSchemes(value: unknown): value is Family {
  return value instanceof Object && 'schemes' in value && Array.isArray(value.schemes);
}

function problemOf(family: Family, registry: FamilyRegistry): string | null {
  for (const [field, type] of Object.entries(requiredFields)) {
    const value: unknown = family[field as keyof typeof requiredFields];
    if (typeof value !== type) return `the field "${field}" of its family is not a ${type}`;
  }
  if (family.schemes.length === 0) return `its family "${family.name}" has no scheme`;
  if (registry.families.some(({ name }) => name === family.name))
    return `another family already has the name "${family.name}"`;
  for (const scheme of family.schemes) {
    if (!isScheme(scheme)) return `"${scheme}" is not a lower-case URI scheme`;
    if (registry.schemes.includes(scheme))
      return `another family already has the scheme "${scheme}"`;
  }
  // The control plane does not load the module, and relies on this (unloaded-family.ts).
  const uri = `${family.schemes[0]}:///directory`;
  const { log, meta, snapshot } = family.expand(uri);
  if ([log, meta, snapshot].every((expanded) => expanded === uri)) return null;
  return `its family must expand ${uri} to that same URI for log, metadata and snapshot`;
}
