/** A crash at every file operation of a mutation or an import. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import type { Family, Instance } from '../../../../storage/contracts.ts';
import { boltdbFamily, raftFamily } from '../../../../storage/families/hashicorp/family.ts';
import { walFormat } from '../../../../storage/families/hashicorp/wal/store.ts';
import { memoryFamily } from '../../../../storage/families/memory/family.ts';
import { readWhole } from '../../../../storage/files/durable-files.ts';
import { copyState } from '../../../../storage/image/copy-state.ts';
import { anyStateFamily } from '../../../../storage/testing/any-state-family.ts';
import type { CrashFileLayer } from '../../../../storage/testing/crash-file-layer.ts';
import {
  allowedStates,
  history,
  modelAfter,
  mutations,
} from '../../../../storage/testing/crash-situations.ts';
import { everyCrash } from '../../../../storage/testing/every-crash.ts';
import { dumpState, type StateDump } from '../../../../storage/testing/state-dump.ts';
import { applyToInstance, dumpModel } from '../../../../storage/testing/state-model.ts';
import { isLong } from '../../../setup/long.ts';
import { missing } from '../../../setup/toolchain.ts';
import { formats, libraryDump, oracle, scratch } from './raft-directories.ts';
import { seed } from '../../../setup/sampling.ts';

/** About eight entries in each segment. */
const families = {
  boltdb: anyStateFamily(boltdbFamily),
  wal: anyStateFamily(raftFamily(walFormat(500))),
};

async function dumpAndClose(opening: Promise<Instance>): Promise<StateDump> {
  const instance = await opening;
  try {
    return await dumpState(instance);
  } finally {
    await instance.close();
  }
}

async function filled(family: Family, uri: string, files: CrashFileLayer): Promise<Instance> {
  const instance = await family.open(family.expand(uri), 'create', { files });
  for (const mutation of history) await applyToInstance(instance, mutation);
  return instance;
}

async function copyToDisk(files: CrashFileLayer, from: string, to: string): Promise<void> {
  await mkdir(to);
  for (const name of await files.list(from)) {
    const path = join(from, name);
    if ((await files.stat(path))?.kind === 'directory')
      await copyToDisk(files, path, join(to, name));
    else await writeFile(join(to, name), (await readWhole(files, path, 2 ** 20)) ?? '');
  }
}

describe.each(formats)(`%s: a crash at every operation (seed ${seed}) of`, (format) => {
  const family = families[format];
  const uri = `${format}:///data/raft`;
  const uris = family.expand(uri);

  test.each(Object.entries(mutations))(
    '%s: old state, a prefix of the order, or all; all once acknowledged [LOG-1] [LOG-3]',
    async (_, mutation) => {
      const allowed = allowedStates(modelAfter(history), mutation).map(dumpModel);
      const operations = await everyCrash({
        seed,
        prepare: (files) => filled(family, uri, files),
        run: (_files, instance) => applyToInstance(instance, mutation),
        check: async (survivor, { k, ended }) => {
          const seen = await dumpAndClose(family.open(uris, 'read-only', { files: survivor }));
          expect(ended ? allowed.slice(-1) : allowed).toContainEqual(seen);
          // The opening for writing is itself stopped once.
          survivor.crashAt((k % 12) + 1);
          await family.open(uris, 'read-write', { files: survivor }).catch(() => {});
          const files = survivor.afterCrash(seed + k);
          expect(await dumpAndClose(family.open(uris, 'read-write', { files }))).toEqual(seen);
        },
      });
      expect(operations).toBeGreaterThan(1);
    },
  );

  test.skipIf(missing('go'))(
    'a cut and an append: the library reads the same log, and appends [FAM-12]',
    async () => {
      const root = await scratch();
      const mutation =
        mutations['a suffix truncation within the open segment, with an append'] ?? {};
      let [count, lastK] = [0, 0];
      await everyCrash({
        seed,
        prepare: (files) => filled(family, uri, files),
        run: (_files, instance) => applyToInstance(instance, mutation),
        check: async (files, { k }) => {
          if (k === lastK && !isLong) return;
          lastK = k;
          const directory = join(root, String((count += 1)));
          await copyToDisk(files, '/data/raft', directory);
          const seen = await dumpAndClose(family.open(uris, 'read-only', { files }));
          await oracle('fill', format, directory, 1, 10);
          const { entries } = await libraryDump(format, directory);
          expect([entries[0]?.index, entries.at(-2)?.index]).toEqual([
            `${seen.firstIndex}`,
            `${seen.lastIndex}`,
          ]);
        },
      });
      expect(count).toBeGreaterThan(3);
    },
  );

  test('an import: it never opens half filled, and resumes to the whole state [BOOT-4]', async () => {
    const whole = dumpModel(modelAfter(history));
    let source: Instance | undefined;
    const importInto = async (files: CrashFileLayer) => {
      source ??= await filled(memoryFamily, `memory://crash-${format}`, files);
      const staging = await family.stage(uris, { files });
      await copyState(source, staging, { checkpointBytes: 1 });
      await staging.publish();
    };
    await everyCrash({
      seed,
      prepare: async () => {},
      run: importInto,
      check: async (files, { ended }) => {
        const open = () => dumpAndClose(family.open(uris, 'read-only', { files }));
        const found = await open().catch((error: { code: string }) => error.code);
        if (typeof found === 'string') {
          expect(ended ? [] : ['instance.missing', 'instance.staging']).toContain(found);
          await importInto(files);
        }
        expect(await open()).toEqual(whole);
      },
    });
  });
});
