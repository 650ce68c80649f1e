import { deepStrictEqual, ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';

import { afterAll, beforeAll, describe, test } from 'vitest';

import { crc32c } from '../../../../storage/bulk/native-packages.ts';
import { namedManifest } from '../../../../storage/families/rocksdb/lost-manifest.ts';
import { walkLog } from '../../../../storage/families/rocksdb/record-log.ts';
import type { StateDump } from '../../../../storage/testing/state-dump.ts';
import { dumpModel } from '../../../../storage/testing/state-model.ts';
import { isLong } from '../../../setup/long.ts';
import {
  damageFile,
  filesBelow,
  flipsOf,
  isBeginningOf,
  lossesOf,
  opened,
  type Damage,
} from './damage-map.ts';
import { damagedLife, finalModel, type LifeEnd } from './ended-life.ts';
import { seed } from '../../../setup/sampling.ts';

/** Another seed flips other bits of another instance; more of each file take longer. */
const flips = Number(process.env['QUORUMSHIFT_FLIPS'] ?? (isLong ? 6 : 3));

let root = '';

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-damage-'));
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

async function endedLife(scheme: string, end: LifeEnd, name = `${scheme}-${end}`): Promise<string> {
  const place = join(root, name);
  const script = fileURLToPath(new URL('./ended-life.js', import.meta.url));
  const life = spawn(process.execPath, [script, `${scheme}://${place}`, `${seed}`, '0', end], {
    stdio: 'inherit',
  });
  deepStrictEqual(await once(life, 'exit'), [null, 'SIGKILL'], `seed ${seed}`);
  return place;
}

/** braft's format has no checksum for these. */
const isUnchecked = (scheme: string, name: string) =>
  scheme === 'local' && /^(snapshot\/|log\/log_meta$|raft_meta\/raft_meta$)/.test(name);

interface Case {
  readonly place: string;
  readonly scheme: string;
  readonly damages: (bytes: number, seed: number) => readonly Damage[];
  readonly isAllowed: (found: StateDump) => boolean;
}

/** Damages each file in each way, in a copy of the instance, and opens it: what it came to. */
async function outcomes({ place, scheme, damages, isAllowed }: Case) {
  const copy = `${place}-copy`;
  const wrong: string[] = [];
  let refused = 0;
  for (const [i, name] of (await filesBelow(place)).entries()) {
    if (isUnchecked(scheme, name)) continue;
    const { length } = await readFile(join(place, name));
    for (const [j, damage] of damages(length, seed + i).entries()) {
      await cp(place, copy, { recursive: true });
      if (await damageFile(join(copy, name), damage)) {
        const mode = (i + j) % 3 === 0 ? 'read-only' : 'read-write';
        const found = await opened(`${scheme}://${copy}`, mode);
        if (found instanceof Error) refused += 1;
        else if (!isAllowed(found)) {
          const { firstIndex, lastIndex, meta } = found;
          const what = `${damage.kind} at ${damage.at} of ${name}, ${mode}`;
          wrong.push(`${what}: entries ${firstIndex} to ${lastIndex}, ${meta}`);
        }
      }
      await rm(copy, { recursive: true });
    }
  }
  return { wrong, refused };
}

describe.each(['rocksdb', 'sqlite', 'local'])('a %s instance', (scheme) => {
  test.each(['stopped', 'killed'] as const)('%s, then damaged [FAM-11]', async (end) => {
    const place = await endedLife(scheme, end);
    const state = dumpModel(finalModel(damagedLife(seed, 0)));
    const isSame = (found: StateDump) => isDeepStrictEqual(found, state);
    const damages = (bytes: number, of: number) => flipsOf(bytes, { count: flips, seed: of });
    const flipped = await outcomes({ place, scheme, damages, isAllowed: isSame });
    deepStrictEqual(flipped.wrong, [], `a flipped bit, seed ${seed}`);
    ok(flipped.refused > 0, 'no flipped bit was noticed');

    // What no check can tell from an append that was never acknowledged (FAM-11).
    const mayEndEarlier = end === 'killed' || scheme === 'local';
    const isAllowed = mayEndEarlier ? (found: StateDump) => isBeginningOf(found, state) : isSame;
    const lost = await outcomes({ place, scheme, damages: lossesOf, isAllowed });
    deepStrictEqual(lost.wrong, [], `a lost part, seed ${seed}`);
    ok(lost.refused > 0, 'no lost part was noticed');
  });
});

/** Cuts each record of a short manifest into fragments of one byte, as the end of a block might. */
async function fragmentManifest(directory: string): Promise<void> {
  const path = join(directory, (await namedManifest(directory)) ?? '');
  const edits: Buffer[] = [];
  await walkLog(path, (edit) => edits.push(edit), Infinity);
  const [first, middle, last] = [2, 3, 4];
  const fragments = edits.flatMap((edit) =>
    [...edit].map((byte, at) => {
      const later = at === edit.length - 1 ? last : middle;
      const fragment = Buffer.of(0, 0, 0, 0, 1, 0, at === 0 ? first : later, byte);
      const crc = crc32c(fragment.subarray(6));
      fragment.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0);
      return fragment;
    }),
  );
  await writeFile(path, Buffer.concat(fragments));
}

test('a flipped bit in the metadata of a RocksDB table is refused, unless no manifest lists it [FAM-11]', async () => {
  const place = await endedLife('rocksdb', 'stopped', 'tables');
  const state = dumpModel(finalModel(damagedLife(seed, 0)));
  const table = join(place, (await filesBelow(place)).find((name) => name.endsWith('.sst')) ?? '');
  await fragmentManifest(join(place, 'db'));
  const whole = await readFile(table);
  const flipped = (at: number): Uint8Array => whole.map((byte, i) => (i === at ? byte ^ 8 : byte));
  const [properties, footer] = [whole.indexOf('rocksdb.block.based'), whole.length - 53];
  for (let at = footer + 3; at >= properties; at -= at > footer - 90 ? 1 : 23) {
    await writeFile(table, flipped(at));
    ok((await opened(`rocksdb://${place}`, 'read-only')) instanceof Error, `byte ${at}`);
  }
  await writeFile(table, whole);
  await writeFile(join(place, 'db', '000999.sst'), flipped(properties));
  deepStrictEqual(await opened(`rocksdb://${place}`, 'read-write'), state);
});
