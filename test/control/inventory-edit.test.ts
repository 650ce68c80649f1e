import {
  chmod,
  mkdtemp,
  readdir,
  readFile,
  readlink,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { withSources } from '../../control/inventory/inventory-edit.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { replaceInventory } from '../../control/inventory/replace-inventory.ts';
import { families } from './open-store.ts';

/** The text with each member at its new place, by short URIs. */
function moved(text: string, places: Readonly<Record<string, string>>): string {
  const sources = new Map(
    Object.entries(places).map(([replica, short]) => [replica, families.expand(short)]),
  );
  return withSources(families, { text, file: 'i.yaml', sources });
}

const members = (text: string) =>
  `# head\nversion: 1\n\nclusters:   # all\n    kv:\n        members:\n${text}# tail\n`;

describe('an inventory with new places differs in them alone', () => {
  test.each([
    [
      'each form and all quotes',
      members(`            n1: { host: m1,   source: 'local:///d' }   # first
            n2: { source: "local:///d", host: m2 }

            n3:
                source: local:///d   # plain
                host: m3
            n4:
                source: >-
                    local:///d
                host: m4
`),
      members(`            n1: { host: m1,   source: 'sqlite:///n1' }   # first
            n2: { source: "sqlite:///n2", host: m2 }

            n3:
                source: sqlite:///n3   # plain
                host: m3
            n4:
                source: 'sqlite:///n4'
                host: m4
`),
    ],
    [
      'three URIs, with comments between them',
      members(`            n1:
                host: m1
                source:
                    log: local:///l     # a disk of its own
                    # slow
                    meta: "local:///m"
                    snapshot: 'local:///s'   # last
                # behind
`),
      members(`            n1:
                host: m1
                source:
                    log: sqlite:///n1     # a disk of its own
                    # slow
                    meta: "sqlite:///n1"
                    snapshot: 'sqlite:///n1'   # last
                # behind
`),
    ],
    [
      'a group id that it no longer has',
      members(`            n1:
                source:
                    log: 'local:///l'
                    meta: 'local-merged:///m'
                    snapshot: 'local:///s'
                    groupId: g_0 # shared
                host: m1
`),
      members(`            n1:
                source:
                    'sqlite:///n1' # shared
                host: m1
`),
    ],
  ])('%s', (_what, before, after) => {
    const places = Object.fromEntries(
      ['n1', 'n2', 'n3', 'n4']
        .filter((name) => before.includes(`${name}:`))
        .map((name) => [`kv/${name}`, `sqlite:///${name}`]),
    );
    expect(moved(before, places)).toBe(after);
    const windows = (text: string) => `\u{feff}${text.replaceAll('\n', '\r\n')}`;
    expect(moved(windows(before), places)).toBe(windows(after));
    const returns = (text: string) => text.replaceAll('\n', '\r');
    expect(moved(returns(before), places)).toBe(returns(after));
  });

  test('JSON stays JSON, also where no short form says the place', () => {
    const file = (source: unknown) =>
      JSON.stringify(
        { version: 1, clusters: { kv: { members: { n1: { source, host: 'm1' } } } } },
        null,
        '\t',
      );
    expect(moved(file('local:///a"b'), { 'kv/n1': 'rocksdb:///a"c' })).toBe(file('rocksdb:///a"c'));
    const source = { log: 'local:///l', meta: 'local:///m', snapshot: '' };
    const text = withSources(families, {
      text: file('sqlite:///d'),
      file: 'i.json',
      sources: new Map([['kv/n1', source]]),
    });
    expect(JSON.parse(text)).toEqual(JSON.parse(file(source)));
  });

  const shared = members(`            n1: { host: m1, source: &d 'local:///d' }
            n2: { host: m2, source: *d }
            n3: { host: m3, source: *d }
`);

  test.each([
    [
      'all that share an anchor move to one place',
      { n1: 'sqlite:///x', n2: 'sqlite:///x', n3: 'sqlite:///x' },
      shared.replace('local:///d', 'sqlite:///x'),
    ],
    [
      'one of them stays',
      { n1: 'sqlite:///x', n2: 'sqlite:///x' },
      shared
        .replace('local:///d', 'sqlite:///x')
        .replace('m3, source: *d', "m3, source: 'local:///d'"),
    ],
    [
      'one alias moves',
      { n2: 'sqlite:///x' },
      shared.replace('m2, source: *d', "m2, source: 'sqlite:///x'"),
    ],
  ])('%s', (_what, places, after) => {
    const named = Object.entries(places).map(([name, place]) => [`kv/${name}`, place]);
    expect(moved(shared, Object.fromEntries(named))).toBe(after);
  });

  test('a place that another member of the machine has is refused', () => {
    const text = members(`            n1: { host: m1, source: 'local:///a' }
            n2: { host: m1, source: 'local:///b' }
`);
    expect(() => moved(text, { 'kv/n1': 'local:///b' })).toThrow(
      /as it would be written: line 8.*n1/,
    );
  });
});

describe('an inventory is replaced', () => {
  async function written(bytes: Buffer | string, mode = 0o640) {
    const directory = await mkdtemp(join(tmpdir(), 'qs-inventory-'));
    const file = join(directory, 'i.yaml');
    await writeFile(file, bytes);
    await chmod(file, mode);
    return { directory, file };
  }

  test('behind a link, with its mode; nothing else is left in its directory', async () => {
    const { directory, file } = await written('a');
    const link = join(directory, 'link');
    await symlink('i.yaml', link);
    const before = { text: 'a', encoding: 'utf-8' } as const;
    await replaceInventory({ file: link, before, text: 'b', output: null });
    expect(await readFile(file, 'utf8')).toBe('b');
    expect((await stat(file)).mode & 0o777).toBe(0o640);
    expect(await readlink(link)).toBe('i.yaml');
    expect((await readdir(directory)).toSorted()).toEqual(['i.yaml', 'link']);
  });

  test('somebody changed it meanwhile: refused, and his change stays', async () => {
    const { directory, file } = await written('theirs');
    const before = { text: 'ours', encoding: 'utf-8' } as const;
    await expect(replaceInventory({ file, before, text: 'b', output: null })).rejects.toMatchObject(
      { code: 'inventory.not-written', message: /was changed meanwhile/ },
    );
    expect(await readFile(file, 'utf8')).toBe('theirs');
    expect(await readdir(directory)).toEqual(['i.yaml']);
  });
});

test('a new place is found again when the text is read', () => {
  const text = moved(members("            n1: { host: m1, source: 'local:///a' }\n"), {
    'kv/n1': 'sqlite:///with, {comma} # and: more',
  });
  const [cluster] = parseInventory(families, text, 'i.yaml').clusters;
  expect(cluster?.members[0]?.source.log).toBe('sqlite:///with, {comma} # and: more');
});
