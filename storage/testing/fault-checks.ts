/**
 * What the conformance suite cannot see from inside one process: whether acknowledged changes
 * survive `kill -9` (LOG-1), and whether damaged files are served as another state (FAM-11).
 */
import { deepStrictEqual } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { cp, lstat, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import type { Family } from '../contracts.ts';
import { hasForeignFormat } from '../family-registry.ts';
import { nodeFileLayer as files } from '../files/node-file-layer.ts';
import { acknowledgedSteps, created, type StepPlace } from './acknowledged-steps.ts';
import { anyStateFamily } from './any-state-family.ts';
import { entriesOf, snapshotOf, voteA } from './conformance-env.ts';
import type { CheckGroup } from './family-check.ts';
import { FamilyProcess } from './family-process.ts';
import { applyToModel, dumpModel, emptyModel, type ModelMutation } from './state-model.ts';

interface FaultCheckOptions {
  readonly family: Family;
  /** The modules that a process must load to have the family. */
  readonly modules: readonly string[];
  /** A directory for the instances. */
  readonly scratch: string;
  /** Receives the findings that do not fail the family. */
  readonly warn: (warning: string) => void;
}

const mostFlipsPerFile = 32;
/** The state is small, so the rest of a larger file is reserved space. */
const searchedBytes = 4 * 1024 * 1024;

export function killChecks(options: FaultCheckOptions): CheckGroup {
  const cases = acknowledgedSteps.map((step, i) => ({
    name: `${step.name} survives a kill`,
    run: async () => {
      const place = placeAt(options.family, join(options.scratch, `killed-${i}`));
      const child = new FamilyProcess(options.modules);
      const outcome = await child.ask({ uris: place.uris, killAfter: step.name });
      await child.end();
      if ('reason' in outcome) throw new Error(outcome.reason);
      await step.verify(place);
    },
  }));
  return { name: 'kill -9 after an acknowledgement', cases };
}

export function damageChecks(options: FaultCheckOptions): CheckGroup {
  const { family, warn } = options;
  const run = async () => {
    const { count, wrong, crashed } = await readDamaged(options);
    const share = (names: string[]) =>
      `after ${names.length} of ${count} flipped bytes, in ${[...new Set(names)].join(', ')}`;
    if (crashed.length > 0) warn(`${family.name} crashed or hung ${share(crashed)}`);
    if (wrong.length === 0) return;
    const found = `${family.name} served wrong data ${share(wrong)}`;
    if (hasForeignFormat(family)) warn(`${found}, which its program's format does not protect`);
    else throw new Error(`${found}. It must store checksums, and throw data.corrupt`);
  };
  return { name: 'damaged files', cases: [{ name: 'a flipped byte is harmless or refused', run }] };
}

/** Reads one copy of a closed instance for each flip. @returns the damaged file of each finding */
async function readDamaged({ family, modules, scratch }: FaultCheckOptions) {
  const intact = join(scratch, 'intact');
  const mutations = sampleState();
  const expected = { kind: 'read', state: dumpModel(mutations.reduce(applyToModel, emptyModel)) };
  await (await created(placeAt(family, intact), mutations)).close();
  const flips = await flipsBelow(intact);
  const found = { count: flips.length, wrong: [] as string[], crashed: [] as string[] };
  let child = new FamilyProcess(modules);
  try {
    // A family that refuses every copy must not pass, so the first is undamaged.
    for (const [i, flip] of [null, ...flips].entries()) {
      const copy = join(scratch, `damaged-${i}`);
      await cp(intact, copy, { recursive: true, verbatimSymlinks: true });
      if (flip !== null) await damage(copy, flip);
      const outcome = await child.ask({ uris: placeAt(family, copy).uris });
      if (flip === null) deepStrictEqual(outcome, expected);
      else if (outcome.kind === 'crashed') {
        found.crashed.push(flip.file);
        await child.end();
        child = new FamilyProcess(modules);
      } else if (outcome.kind === 'read' && !isDeepStrictEqual(outcome, expected)) {
        found.wrong.push(flip.file);
      }
      await rm(copy, { recursive: true });
    }
  } finally {
    await child.end();
  }
  return found;
}

/** Its payloads do not compress, so that many flips hit them in any format. */
function sampleState(): ModelMutation[] {
  const list = entriesOf(1n, 20n).map((entry) => ({
    ...entry,
    payload: createHash('shake256', { outputLength: 300 }).update(entry.payload).digest(),
  }));
  const meta = { term: 2n, votedFor: voteA };
  return [{ entries: { after: 0n, list } }, { snapshot: snapshotOf(5n, 'sample') }, { meta }];
}

interface Flip {
  /** Relative to the instance's directory. */
  readonly file: string;
  readonly offset: number;
  readonly value: number;
}

/** Spread evenly over the bytes of each file that are not zero, since most zeros are padding. */
async function flipsBelow(directory: string): Promise<Flip[]> {
  const flips: Flip[] = [];
  for (const file of (await readdir(directory, { recursive: true })).toSorted()) {
    const about = await lstat(join(directory, file));
    if (!about.isFile()) continue;
    const bytes = Buffer.alloc(Math.min(about.size, searchedBytes));
    const handle = await open(join(directory, file));
    try {
      await handle.read(bytes, 0, bytes.length, 0);
    } finally {
      await handle.close();
    }
    const used: number[] = [];
    bytes.forEach((byte, offset) => byte !== 0 && used.push(offset));
    const count = Math.min(mostFlipsPerFile, Math.ceil(Math.sqrt(used.length) / 2));
    for (let i = 0; i < count; i += 1) {
      const offset = used[Math.floor(((i + 0.5) * used.length) / count)] ?? 0;
      flips.push({ file, offset, value: bytes.readUInt8(offset) ^ (1 << (i % 8)) });
    }
  }
  return flips;
}

async function damage(directory: string, { file, offset, value }: Flip): Promise<void> {
  const handle = await open(join(directory, file), 'r+');
  try {
    await handle.write(Buffer.of(value), 0, 1, offset);
  } finally {
    await handle.close();
  }
}

function placeAt(family: Family, directory: string): StepPlace {
  const uris = family.expand(`${family.schemes[0]}://${directory}`);
  return { family: anyStateFamily(family), uris, context: { files } };
}
