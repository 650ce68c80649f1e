/**
 * The generation stamp (CUT-2) is a file inside an instance that a migration made. It holds the
 * record's generation at the time when the instance last became primary. The stamp is written after
 * the record and, durably, before the instance is at its path. A stamp newer than the record shows
 * that the record was lost, or replaced by an older one. With such a record a replica could start
 * on storage that it has left.
 *
 * The file is `quorumshift-generation.json` in the instance's first directory, and every family
 * ignores that name. Nothing is written into an instance that Quorumshift did not create (I12): its
 * stamp is a file beside that directory, `<directory>.quorumshift-generation.json`.
 *
 * A storage host makes the stamp durable before it acknowledges anything under that generation, and
 * renews an older stamp when it opens the instance.
 */
import { dirname, join } from 'node:path';

import { z } from 'zod';

import { fail } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { BindingRecord, InstanceRef } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readWhole, writeSynced } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { refuseNewerFormat } from '../../files/format-name.ts';
import { urisNow } from '../fences/parking.ts';
import { innerPaths } from '../fences/in-place.ts';

export const generationStampName = 'quorumshift-generation.json';

const stampSchema = z.strictObject({
  format: z.literal('quorumshift-generation/1'),
  /** `<cluster>/<member>` */
  replica: z.string(),
  generation: z.number().int().min(0),
});

export interface GenerationStamp {
  readonly replica: ReplicaName;
  readonly generation: number;
}

/** A real stamp has about a hundred bytes. */
const maxStampBytes = 4096;

type Stamp = z.infer<typeof stampSchema>;

/**
 * The stamp is `inside` an instance that a migration made. It is `beside` the directory of any
 * other instance, which must not be changed.
 */
type StampPlace = 'inside' | 'beside';

function stampFile(directory: string, place: StampPlace): string {
  return place === 'inside'
    ? join(directory, generationStampName)
    : `${directory}.${generationStampName}`;
}

/**
 * The stamp of the directory at this path; null when there is none, or no directory.
 * @throws `data.corrupt`
 */
async function readStamp(
  files: FileLayer,
  directory: string,
  place: StampPlace,
): Promise<Stamp | null> {
  if ((await files.stat(directory))?.kind !== 'directory') return null;
  const file = stampFile(directory, place);
  const bytes = await readWhole(files, file, maxStampBytes);
  if (bytes === null) return null;
  const json = parseJson(bytes);
  refuseNewerFormat(file, json, stampSchema.shape.format.value);
  const parsed = stampSchema.safeParse(json);
  if (parsed.success) return parsed.data;
  throw fail('data.corrupt', { file, offset: 0, reason: 'it is not a generation stamp' });
}

function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    return undefined;
  }
}

/**
 * The stamp inside or beside the instance at `uris`; null if there is none.
 * @throws `data.corrupt`
 */
export async function stampOf(place: {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly uris: InstanceUris;
}): Promise<{ readonly replica: string; readonly generation: number } | null> {
  const { files, families, uris } = place;
  const [directory] = innerPaths(families, uris);
  if (directory === undefined) return null;
  const inside = await readStamp(files, directory, 'inside');
  return inside ?? readStamp(files, directory, 'beside');
}

/**
 * Durably stamps an instance that Quorumshift created at `directory`. An existing stamp of the same
 * or a later generation is kept.
 */
export async function writeStamp(
  files: FileLayer,
  directory: string,
  stamp: GenerationStamp,
): Promise<void> {
  const put = await prepareAt(files, { directory, place: 'inside' }, stamp);
  await put();
}

interface StampOptions {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly record: Pick<BindingRecord, 'replica' | 'generation' | 'primary' | 'mirror'>;
  readonly made?: InstanceRef;
}

/**
 * Durably stamps the instances that a record names as primary, or as mirror in dual write. The
 * stamp goes inside an instance that already has it there or was just `made`, and otherwise beside
 * it.
 */
export async function stampNamed(options: StampOptions): Promise<void> {
  const put = await prepareStamps(options);
  await put();
}

/**
 * The first half of {@link stampNamed}, before the record is written: makes the stamps' bytes
 * durable.
 * @returns the second half, to run after the record, which renames the stamps into place
 */
export async function prepareStamps(options: StampOptions): Promise<() => Promise<void>> {
  const { files, families, record, made } = options;
  const { replica, generation, primary, mirror } = record;
  const named = mirror?.stage === 'dual' ? [primary, mirror.ref] : [primary];
  const puts = await Promise.all(
    named.map(async (ref) => {
      const [directory] = innerPaths(families, urisNow(families, ref));
      if (directory === undefined) return async () => {};
      const isOurs = ref === made || (await readStamp(files, directory, 'inside')) !== null;
      const place = isOurs ? 'inside' : 'beside';
      return prepareAt(files, { directory, place }, { replica, generation });
    }),
  );
  // Put the stamps in place in parallel, so that blocked writers wait only for the slower disk.
  return async () => void (await Promise.all(puts.map((put) => put())));
}

async function prepareAt(
  files: FileLayer,
  { directory, place }: { readonly directory: string; readonly place: StampPlace },
  stamp: GenerationStamp,
): Promise<() => Promise<void>> {
  const replica = replicaText(stamp.replica);
  const { generation } = stamp;
  const file = stampFile(directory, place);
  const present = await readStamp(files, directory, place);
  if (present?.replica === replica && present.generation >= generation) {
    // The process that wrote the stamp may have been killed before it synced the directory.
    return () => files.syncDirectory(dirname(file));
  }
  const json = JSON.stringify({ format: 'quorumshift-generation/1', replica, generation });
  const temporary = `${file}.tmp`;
  await writeSynced(files, temporary, Buffer.from(`${json}\n`));
  return async () => {
    await files.rename(temporary, file);
    await files.syncDirectory(dirname(file));
  };
}

/**
 * Refuses a stamp that is newer than the record, at the primary or at any location of the named
 * instances.
 * @throws `record.stamp-newer`, `data.corrupt`
 */
export async function requireNotNewer(options: {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly replica: ReplicaName;
  readonly record: BindingRecord | null;
  /** Source and target of the requested migration. */
  readonly named: readonly InstanceUris[];
}): Promise<void> {
  const { files, families, replica, record, named } = options;
  const generation = record?.generation ?? 0;
  const primary = record === null ? [] : [urisNow(families, record.primary)];
  for (const uris of [...named, ...primary]) {
    const [directory] = innerPaths(families, uris);
    for (const place of ['inside', 'beside'] as const) {
      const stamp = directory === undefined ? null : await readStamp(files, directory, place);
      if (stamp === null || stamp.replica !== replicaText(replica)) continue;
      if (stamp.generation <= generation) continue;
      throw fail('record.stamp-newer', { instance: uris.log, stamp: stamp.generation, generation });
    }
  }
}
