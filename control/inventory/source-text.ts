/** How a member's source is written into an inventory: the short form where there is one. */
import { posix } from 'node:path';

import { CST, type Scalar } from 'yaml';

import { QuorumshiftError } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';

/** The quoting style of the surrounding text. */
export interface Quotes {
  readonly ofKeys: Scalar.Type | undefined;
  readonly ofValues: Scalar.Type | undefined;
}

export function sourceText(families: FamilyRegistry, uris: InstanceUris, quotes: Quotes): string {
  const short = shortForm(families, uris);
  if (short !== null) return scalarText(short, quotes.ofValues);
  const fields = sourceFields(uris).map(
    ([name, uri]) => `${scalarText(name, quotes.ofKeys)}: ${scalarText(uri, quotes.ofValues)}`,
  );
  return `{ ${fields.join(', ')} }`;
}

/** Names and values, in the order in which they are written. */
export function sourceFields(uris: InstanceUris): (readonly [string, string])[] {
  const { log, meta, snapshot, groupId } = uris;
  const shared = groupId === undefined ? [] : [['groupId', groupId] as const];
  return [['log', log], ['meta', meta], ['snapshot', snapshot], ...shared];
}

/** On one line, and safe inside `{ }`; quoted in another way only where it must be. */
export function scalarText(value: string, type: Scalar.Type | undefined): string {
  // JSON's escapes are also valid YAML, whereas the package uses some of its own.
  if (type === 'QUOTE_DOUBLE') return JSON.stringify(value);
  const style = type === 'PLAIN' && value !== '' ? type : 'QUOTE_SINGLE';
  const token = CST.createScalarToken(value, { indent: 0, inFlow: true, type: style });
  return CST.stringify(token).trimEnd();
}

/** The inverse of `families.expand`; null where the three URIs have no common short form. */
function shortForm(families: FamilyRegistry, uris: InstanceUris): string | null {
  const whole = canonicalJson(uris);
  const names = [uris.log, posix.dirname(uris.log)];
  return names.find((short) => canonicalJson(expansion(families, short)) === whole) ?? null;
}

function expansion(families: FamilyRegistry, short: string): InstanceUris | null {
  try {
    return families.expand(short);
  } catch (error) {
    if (error instanceof QuorumshiftError) return null;
    throw error;
  }
}
