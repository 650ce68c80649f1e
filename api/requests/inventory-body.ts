/** Parses and validates the inventory in a request before the route receives it. */
import { Worker } from 'node:worker_threads';

import { limits } from '../limits.ts';
import { UnfitFields } from '../problems.ts';
import { readInventory, type GivenInventory, type InventoryReading } from './read-inventory.ts';

/** Large inventories are parsed one at a time, because each needs many times its size in memory. */
let last: Promise<unknown> = Promise.resolve();

/** @throws UnfitFields */
export async function readInventoryBody(bytes: Buffer): Promise<GivenInventory> {
  const reading = bytes.length <= limits.bodyBytes ? readInventory(bytes) : await inTurn(bytes);
  if (reading.ok) return reading.given;
  throw new UnfitFields(reading.errors);
}

function inTurn(bytes: Buffer): Promise<InventoryReading> {
  const reading = last.then(() => inThread(bytes));
  last = reading.catch(() => {});
  return reading;
}

function inThread(bytes: Buffer): Promise<InventoryReading> {
  const file = new URL('./inventory-thread.js', import.meta.url);
  const thread = new Worker(file, { name: 'inventory', workerData: bytes });
  return new Promise((resolve, reject) => {
    thread.once('message', resolve).once('error', reject);
    thread.once('exit', () => reject(new Error('the thread that reads an inventory has ended')));
  });
}
