/** Finds the least privileged user that can migrate a member's storage. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

import type { StorageOwner, StorageQuestion } from '../../enrollment.ts';
import { run } from '../../../install/change-files.ts';
import { mayAccess } from '../../../install/run-as.ts';

/** systemd allocates these for `DynamicUser`, and they are gone while their service is stopped. */
const isDynamic = (uid: number): boolean => uid >= 61_184 && uid <= 65_519;

const root = (whyRoot: string): StorageOwner => ({ user: 'root', whyRoot, mayConfigure: true });

const nearest = (path: string): string => (existsSync(path) ? path : nearest(dirname(path)));

export async function storageOwner({
  paths,
  roots,
  serverConfig,
}: StorageQuestion): Promise<StorageOwner> {
  const absent = roots.find((path) => !existsSync(path));
  if (absent !== undefined) throw new Error(`${absent} does not exist; create or mount it`);
  const [uid = 0, other] = new Set(paths.map((path) => statSync(nearest(path)).uid));
  if (other !== undefined) return root('the storage has several owners');
  if (uid === 0) return root('root owns the storage');
  const user = await run('id', '-nu', `${uid}`).catch(() => null);
  if (user === null || isDynamic(uid)) return root('the storage’s owner has no permanent account');
  const mayWrite = (path: string): Promise<boolean> => mayAccess(user, '-w', path);
  for (const path of roots)
    if (!(await mayWrite(path))) return root(`${user} cannot write ${path}`);
  if (serverConfig === undefined || !existsSync(serverConfig))
    return { user, whyRoot: null, mayConfigure: true };
  const found = statSync(serverConfig);
  const mayConfigure = found.isDirectory()
    ? await mayWrite(serverConfig)
    : found.uid === uid && (await mayWrite(dirname(realpathSync(serverConfig))));
  return { user, whyRoot: null, mayConfigure };
}
