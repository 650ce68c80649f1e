/** Parses and validates the inventory in a request before the route receives it. */
import { Worker } from 'node:worker_threads';

import pLimit from 'p-limit';

import { limits } from '../limits.ts';
import { UnfitFields } from '../problems.ts';
import { readInventory, type GivenInventory, type InventoryReading } from './read-inventory.ts';

/** Large inventories are parsed one at a time, because each needs many times its size in memory. */
const largeBodies = pLimit(1);

/** Parses and validates a request's inventory. @throws UnfitFields */
export async function readInventoryBody(bytes: Buffer): Promise<GivenInventory> {
  const reading =
    bytes.length <= limits.bodyBytes
      ? readInventory(bytes)
      : await largeBodies(() => inThread(bytes));
  if (reading.ok) return reading.given;
  throw new UnfitFields(reading.errors);
}

function inThread(bytes: Buffer): Promise<InventoryReading> {
  const file = new URL('./inventory-thread.js', import.meta.url);
  const thread = new Worker(file, { name: 'inventory', workerData: bytes });
  return new Promise((resolve, reject) => {
    thread.once('message', resolve).once('error', reject);
    thread.once('exit', () => reject(new Error('the thread that reads an inventory has ended')));
  });
}
