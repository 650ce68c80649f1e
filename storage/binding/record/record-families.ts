/**
 * Refuses a record that names a family which this process has not loaded (FAM-6). Without this
 * check, such an instance would look like one that cannot be opened, and a mirror of that family
 * would be detached.
 */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { BindingRecord, InstanceRef } from '../../../schemas/binding-record.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { parseUri } from '../../uris/instance-uris.ts';

/** Every instance that the record names. */
export function namedInstances(record: BindingRecord): InstanceRef[] {
  const { primary, mirror, former, migration } = record;
  return [
    primary,
    ...(mirror ? [mirror.ref] : []),
    ...(former ? [former.ref] : []),
    ...(migration ? [migration.source, migration.target] : []),
  ];
}

/** @throws `family.missing` */
export function requireFamilies(families: FamilyRegistry, record: BindingRecord | null): void {
  if (record === null) return;
  for (const { uris } of namedInstances(record)) {
    const { scheme } = parseUri(uris.log);
    if (families.schemes.includes(scheme)) continue;
    throw fail('family.missing', { replica: replicaText(record.replica), uri: uris.log, scheme });
  }
}
