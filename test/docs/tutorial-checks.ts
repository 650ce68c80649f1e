/** Reads the data by which the claims of a tutorial are checked. */
import { timeLimits } from '../setup/time-limits.ts';
import type { Reader } from './reader.ts';

/** A fleet's tutorial takes a minute on idle cores, and its first run builds the Go example. */
export const timeout = timeLimits.longJourney;

interface ListedReplica {
  readonly replica: string;
  readonly primary: { readonly family: string };
  readonly mirror?: { readonly family: string };
}

/** The lines of an output that are JSON objects. */
export function objectsIn<Shape>(output: string): Shape[] {
  const lines = output.split('\n').filter((line) => line.startsWith('{'));
  return lines.map((line): Shape => JSON.parse(line));
}

/** Lists each replica of these machines in order, with its primary's and mirror's families. */
export async function familiesOn(reader: Reader, machines: string): Promise<string[]> {
  const listed = await reader.run(`for machine in ${machines}; do
    quorumshift replica list --socket $demo/$machine/host-admin.sock -o jsonl
  done`);
  return objectsIn<ListedReplica>(listed).map(({ replica, primary, mirror }) =>
    [replica, primary.family, mirror?.family].join(' ').trim(),
  );
}
