/** The order in which a replica moves from family to family. */

/** The families that can hold the state of each Raft library. */
export const braftFamilies: readonly string[] = ['local', 'rocksdb', 'sqlite'];
export const hashicorpFamilies: readonly string[] = [...braftFamilies, 'boltdb', 'wal'];

/**
 * Chooses the next target's family. The stride grows after each round, so the tour has every
 * ordered pair as long as the number of families is prime.
 */
export function nextFamily(
  families: readonly string[],
  sourceUri: string,
  finalized: number,
): string {
  const at = families.findIndex((family) => sourceUri.startsWith(`${family}:`));
  const stride = 1 + Math.floor(finalized / families.length);
  return families[(at + stride) % families.length] ?? 'local';
}
