import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { describe, expect, test } from 'vitest';

import { readControlConfig } from '../../control/control-config-file.ts';
import { readInventory, readPolicy } from '../../control/inventory/inventory-file.ts';
import { clusterRollouts } from '../../control/rollouts/rollout-input.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { families } from './open-store.ts';

/** The page or section that has every setting of the files that a schema describes. */
const pages = {
  'agent-config.schema.json': 'docs/reference/configuration.md#Agent',
  'host-config.schema.json': 'docs/reference/configuration.md#Storage host',
  'control-config.schema.json': 'docs/reference/configuration.md#Control plane',
  'inventory.schema.json': 'docs/reference/inventory-and-policy.md',
  'rollout-policy.schema.json': 'docs/reference/inventory-and-policy.md',
} as const;

interface Setting {
  readonly name: string;
  readonly default?: unknown;
  readonly description?: string;
}

/** Each property of the schema, however deep. */
function settingsOf(schema: unknown): Setting[] {
  if (typeof schema !== 'object' || schema === null) return [];
  const named = 'properties' in schema ? Object.entries(schema.properties ?? {}) : [];
  const own = named.map(([name, value]) => ({ name, ...(value as Omit<Setting, 'name'>) }));
  return [...own, ...Object.values(schema).flatMap(settingsOf)];
}

/** Reads a page, or only the section whose heading follows the `#`. */
function textAt(location: string): string {
  const [path = '', heading] = location.split('#');
  const page = readFileSync(resolve(path), 'utf8');
  if (heading === undefined) return page;
  return page.split(/^## /m).find((section) => section.startsWith(`${heading}\n`)) ?? '';
}

/** Rows of the page's tables whose first cell names the setting. */
function rowsOf(page: string, name: string): string[] {
  const first = new RegExp(`^\\| [^|]*(\`|\\.)${name}\``);
  return page.split('\n').filter((line) => first.test(line));
}

/** Formats a default as a table shows it. The result is empty unless it is a plain value. */
function shown(value: unknown): string {
  const isPlain = ['string', 'number', 'boolean'].includes(typeof value);
  return isPlain ? `\`${String(value)}\`` : '';
}

describe('what editors are given', () => {
  test('docs/schemas is what the schemas say (node scripts/write-schemas.mjs)', () => {
    const args = [resolve('scripts/write-schemas.mjs'), '--stdout'];
    const printed = execFileSync(process.execPath, args, { encoding: 'utf8' });
    const files: Record<string, string> = JSON.parse(printed);
    expect(Object.keys(files)).toContain('inventory.schema.json');
    for (const [name, text] of Object.entries(files)) {
      expect(readFileSync(resolve('docs/schemas', name), 'utf8')).toBe(text);
    }
  });

  test('the example is taken, and names its schemas', async () => {
    const inventoryFile = resolve('examples/rollout/inventory.yaml');
    const policyFile = resolve('examples/rollout/policy.yaml');
    const rollouts = clusterRollouts(families, {
      inventory: await readInventory(families, inventoryFile),
      policy: await readPolicy(families, policyFile),
      name: { rolloutId: 'example', requestedBy: 'test' },
    });
    expect(rollouts.map(({ cluster }) => cluster)).toEqual(['kv', 'orders']);
    for (const file of [inventoryFile, policyFile]) {
      const [first = ''] = readFileSync(file, 'utf8').split('\n');
      const schema = /^# yaml-language-server: \$schema=(.+)$/.exec(first)?.[1] ?? '';
      expect(() => readFileSync(join(file, '..', schema))).not.toThrow();
    }
  });

  test.each(Object.entries(pages))('every setting of %s is in a table of %s', (file, path) => {
    const page = textAt(path);
    const settings = settingsOf(JSON.parse(readFileSync(resolve('docs/schemas', file), 'utf8')));
    expect(settings.length).toBeGreaterThan(5);
    const isThere = ({ name, default: value }: Setting) =>
      name === '$schema' || rowsOf(page, name).some((row) => row.includes(shown(value)));
    const missing = settings.filter((setting) => !isThere(setting));
    expect(missing.map(({ name, default: value }) => `${name} ${shown(value)}`)).toEqual([]);
  });

  test('a file may name its schema in "$schema", for an editor', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-schema-'));
    try {
      const file = join(directory, 'agent.json');
      const named = { $schema: './agent-config.schema.json', host: 'm1', roots: ['/data'] };
      await writeFile(file, JSON.stringify(named));
      await expect(readAgentConfig(file)).resolves.toMatchObject({ host: 'm1', roots: ['/data'] });
      await writeFile(file, JSON.stringify({ $schema: './s.json', controlDir: '/c' }));
      await expect(readControlConfig(file)).resolves.toMatchObject({ controlDir: '/c' });
      await writeFile(file, JSON.stringify({ ...named, $schema: 1 }));
      await expect(readAgentConfig(file)).rejects.toThrow(/\$schema/);
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});
