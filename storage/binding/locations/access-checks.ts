/** Checks, before a copy begins, that the copy can have the ACLs and attributes of its source. */
import { randomBytes } from 'node:crypto';
import { dirname, join } from 'node:path';

import { fail, hasCode } from '../../../core/errors.ts';
import { instanceText } from '../../../core/text/instance-text.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readAttributes } from '../../files/extended-attributes.ts';
import type { Attributes, FileLayer, PathAccess } from '../../files/file-layer.ts';
import { defaultAclName } from '../../files/posix-acl.ts';
import { ownPaths } from '../fences/parking.ts';

interface Copy {
  readonly source: InstanceUris;
  readonly target: InstanceUris;
  /** The source's access settings. */
  readonly access: PathAccess | null;
}

/**
 * Tries them on an empty directory beside each directory of the target.
 * @returns warnings, one for each extended attribute that the target will not have
 * @throws `instance.acl-not-carried`
 */
export async function checkCarried(
  { families, files }: { readonly families: FamilyRegistry; readonly files: FileLayer },
  { source, target, access }: Copy,
): Promise<string[]> {
  if (access === null) return [];
  const refused = (reason: string) =>
    fail('instance.acl-not-carried', { instance: instanceText(source), reason });
  const warnings = new Set<string>();
  for (const { kind, name, path } of access.lost ?? []) {
    if (kind === 'acl') {
      throw refused(`the ACL of ${path} allows ${name} more than the rest of the storage does`);
    }
    warnings.add(`${attributeText(name)} of ${path} is not copied, because other files differ`);
  }
  const wanted = { ...access.attributes?.file, ...access.attributes?.directory };
  if (access.named === undefined && Object.keys(wanted).length === 0) return [...warnings];
  for (const path of ownPaths(families, target)) {
    const parent = await existingParent(files, path);
    const tried = { ...access, attributes: { directory: wanted } };
    const found = await attributesOnTrial(files, parent, tried);
    if (found === null) throw refused(`the file system of ${parent} refuses them`);
    for (const name of Object.keys(wanted).filter((one) => found[one] !== wanted[one])) {
      warnings.add(`${attributeText(name)} is not copied, because it cannot be set in ${parent}`);
    }
  }
  return [...warnings];
}

function attributeText(name: string): string {
  return name === defaultAclName ? 'the default ACL' : `the extended attribute ${name}`;
}

/** Null where the file system refuses the ACLs. */
async function attributesOnTrial(
  files: FileLayer,
  parent: string,
  access: PathAccess,
): Promise<Attributes | null> {
  const probe = join(parent, `.quorumshift-acl-${randomBytes(6).toString('hex')}`);
  await files.makeDirectory(probe);
  try {
    await files.giveAccess?.(probe, access);
    return readAttributes(probe);
  } catch (error) {
    if (hasCode(error, 'instance.acl-not-carried')) return null;
    throw error;
  } finally {
    await files.removeDirectory(probe);
  }
}

/** The nearest directory above the path that exists. */
export async function existingParent(files: FileLayer, path: string): Promise<string> {
  let parent = dirname(path);
  while ((await files.stat(parent)) === null) parent = dirname(parent);
  return parent;
}
