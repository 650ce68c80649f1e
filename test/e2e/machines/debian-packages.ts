/** Further packages for machines, which reach no mirror. This computer must run Debian 12 too. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../../worker/dev/product-cache.ts';
import { proxyEnvironment } from '../../setup/process-environment.ts';
import { toolchains } from '../../setup/toolchain.ts';

/** Downloads the package with all that a machine lacks for it. @returns their directory */
export async function debianPackage(name: string): Promise<string> {
  const directory = join(productCache(process.env), `debian-${name}`);
  if (existsSync(directory)) return directory;
  const scratch = await mkdtemp(`${directory}-`);
  await mkdir(join(scratch, 'partial'));
  const settings = [
    `Dir::State::status=${process.env[toolchains.machines]}/var/lib/dpkg/status`,
    `Dir::Cache::archives=${scratch}`,
  ].flatMap((setting) => ['-o', setting]);
  const words = ['install', '--download-only', '--yes', '--no-install-recommends', name];
  await promisify(execFile)('apt-get', [...settings, ...words], { env: proxyEnvironment() });
  await rename(scratch, directory);
  return directory;
}
