/** The functions that take seconds for a large body. Their values can be sent between threads. */
import { placedProblems, readFleetFile } from './read-fleet-file.ts';
import { readInventory } from './read-inventory.ts';

export const readers = { readInventory, readFleetFile, placedProblems };
