/**
 * Releases up to 0.1 dropped white space from the path of every URI: the instance that their
 * records call `sqlite:///my data/b` is stored at `/mydata/b`. Today the space is part of the path.
 */
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { absolutePath, parseUri } from '../../uris/instance-uris.ts';

/** A space in a URI, or an escaped character that may be one: few records have any. */
const maybeSpaced = /:\/\/[^"]*(?:\s|\\)/;

/** The record, with URIs that name the instances' actual paths. */
export async function withPresentPlaces(
  files: FileLayer,
  record: BindingRecord,
): Promise<BindingRecord> {
  if (!maybeSpaced.test(JSON.stringify(record))) return record;
  const spaced = new Set<string>();
  const text = JSON.stringify(record, (key, value: unknown) => {
    if (key === 'uris') for (const uri of spacedIn(value)) spaced.add(uri);
    return value;
  });
  if (spaced.size === 0) return record;
  const present = new Map<string, string>();
  for (const uri of spaced) {
    const dropped = uri.replaceAll(/\s/g, '');
    if (!(await isThere(files, uri)) && (await isThere(files, dropped))) present.set(uri, dropped);
  }
  return JSON.parse(text, (key, value: unknown) =>
    key === 'uris' ? renamed(value, present) : value,
  ) as BindingRecord;
}

function spacedIn(uris: unknown): string[] {
  return Object.values(uris as Record<string, string>).filter((uri) => /:\/\/.*\s/s.test(uri));
}

function renamed(uris: unknown, present: ReadonlyMap<string, string>): unknown {
  return Object.fromEntries(
    Object.entries(uris as Record<string, string>).map(([name, uri]) => [
      name,
      present.get(uri) ?? uri,
    ]),
  );
}

async function isThere(files: FileLayer, uri: string): Promise<boolean> {
  return (await files.stat(absolutePath(parseUri(uri).parameter))) !== null;
}
