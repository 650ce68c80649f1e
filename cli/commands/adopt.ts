/** `quorumshift adopt`: records a repair by hand, on the replica's own machine. */
import { parseReplica } from '../../core/ids.ts';
import { findHolders } from '../../storage/binding/fences/open-files.ts';
import { adoptStorage } from '../../storage/binding/migration/adoption.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import { identity } from '../connection/identity.ts';
import { localRecord, storeOf, withoutDeletedCopies } from '../connection/machine-record.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import { instanceUris, type InstanceOptions } from '../options/instance-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { recordLines } from '../text/record-text.ts';

interface AdoptOptions extends InstanceOptions, FamilyOptions {
  readonly storage?: string;
  readonly reason: string;
  readonly stateDir: string;
  readonly output: OutputFormat;
}

export async function adopt(text: string, options: AdoptOptions): Promise<void> {
  const { stateDir, reason, log, meta, snapshot } = options;
  const replica = parseReplica(text);
  // Taking the record's lock would create the directory of a mistyped name.
  await localRecord(replica, stateDir);
  const families = await loadFamilies(options.familyModule);
  const isNamed = (options.storage ?? log ?? meta ?? snapshot) !== undefined;
  const storage = isNamed ? instanceUris(families, options.storage, options) : undefined;
  const store = storeOf(replica, stateDir);
  const adoption = {
    files: store.files,
    families,
    stateDir,
    storage,
    findHolders,
    by: identity(),
    reason,
  };
  const record = await withoutDeletedCopies(await adoptStorage(store, adoption));
  print(
    options.output,
    { t: 'storage-adopted', record },
    () => `adopted the storage of ${recordLines(record, null).join('\n')}`,
  );
}
