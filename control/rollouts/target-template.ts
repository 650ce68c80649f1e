/** Targets of a policy: URIs with {cluster}, {member}, {host} and {path}. */
import { fail } from '../../core/errors.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { requestedUris } from '../../storage/uris/absolute-uris.ts';

export interface TemplateNames {
  readonly cluster: string;
  readonly member: string;
  readonly host: string;
  /** The directory of the member's source, for a migration in place. */
  readonly path?: string;
}

const placeholder = /\{([^{}]*)\}/g;
const known = ['cluster', 'member', 'host', 'path'] as const;

function isKnown(name: string): name is keyof TemplateNames {
  return known.some((one) => one === name);
}

/** The first unknown placeholder, with its braces; null if all are known. */
export function unknownPlaceholder(target: string | InstanceUris): string | null {
  for (const text of textsOf(target)) {
    for (const [whole, name = ''] of text.matchAll(placeholder)) {
      if (!isKnown(name)) return whole;
    }
  }
  return null;
}

/** @throws `uri.*` */
export function expandTemplate(
  families: FamilyRegistry,
  target: string | InstanceUris,
  names: TemplateNames,
): InstanceUris {
  const fill = (text: string) =>
    text.replace(placeholder, (whole, name: string) => {
      const value = isKnown(name) ? names[name] : whole;
      if (value !== undefined) return value;
      const reason = `${whole} needs a source that is stored in one directory`;
      throw fail('uri.invalid', { uri: text, reason });
    });
  if (typeof target === 'string') return requestedUris(families, fill(target));
  const { log, meta, snapshot, groupId } = target;
  return requestedUris(families, {
    log: fill(log),
    meta: fill(meta),
    snapshot: fill(snapshot),
    ...(groupId !== undefined && { groupId: fill(groupId) }),
  });
}

function textsOf(target: string | InstanceUris): string[] {
  if (typeof target === 'string') return [target];
  return [target.log, target.meta, target.snapshot, target.groupId ?? ''];
}
