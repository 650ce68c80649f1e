/** The real command line, delayed at the barriers of phase-barrier.ts. */
import { setTimeout as delay } from 'node:timers/promises';

import { RecordStore, type LockedRecord } from '../../../storage/binding/record/record-store.ts';
import { isAtBarrier } from './phase-barrier.ts';

const lookMs = 100;

// oxlint-disable-next-line typescript/unbound-method -- it is called on its store below
const { locked } = RecordStore.prototype;

RecordStore.prototype.locked = async function <T>(
  this: RecordStore,
  section: (record: LockedRecord) => Promise<T>,
): Promise<T> {
  while (await isAtBarrier(this)) await delay(lookMs);
  return (locked<T>).call(this, section);
};

await import('../../../cli/main.ts');
