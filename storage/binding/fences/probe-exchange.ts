import { randomUUID } from 'node:crypto';
import { dirname, join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { isErrno, removeTree } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';

/**
 * Tests an exchange of a file and a directory in `directory` or, if that is missing, in its nearest
 * ancestor, on whose file system it will be created. Leaves nothing behind.
 * @throws `io.exchange-unsupported`; Node's errors if nothing can be created there
 */
export async function probeExchange(files: FileLayer, directory: string): Promise<void> {
  if ((await files.stat(directory)) === null && dirname(directory) !== directory) {
    return probeExchange(files, dirname(directory));
  }
  const probe = join(directory, `.quorumshift-probe-${randomUUID()}`);
  const [file, folder] = [`${probe}-file`, `${probe}-directory`];
  try {
    await (await files.open(file, 'create-exclusive')).close();
    await files.makeDirectory(folder);
    await files.exchange(file, folder);
    if ((await files.stat(file))?.kind !== 'directory') {
      throw fail('io.exchange-unsupported', { path: directory, reason: 'it had no effect' });
    }
  } catch (error) {
    if (!isErrno(error, 'EPERM')) throw error;
    throw fail('io.exchange-unsupported', { path: directory, reason: 'EPERM' }, { cause: error });
  } finally {
    await removeTree(files, file);
    await removeTree(files, folder);
  }
}
