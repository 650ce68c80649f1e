/**
 * A separate process that opens an instance as a restart would, reads all of it back, and prints
 * its digest. restart-check.ts runs it.
 */
import { QuorumshiftError, messageOf } from '../../core/errors.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import { withFamilyModules } from '../../storage/families/family-modules.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

// Exit with the parent storage host, because the open files would block the next one.
process.stdin.once('end', () => process.kill(process.pid, 'SIGKILL'));
process.stdin.resume();
process.stdin.unref();

try {
  const digest = await digestOf(JSON.parse(process.argv[2] ?? '') as InstanceUris);
  // A family's module may have printed something without ending its line.
  process.stdout.write(`\n${digest}`);
} catch (error) {
  const code = error instanceof QuorumshiftError ? `${error.code}: ` : '';
  process.stderr.write(code + messageOf(error));
  process.exitCode = 1;
}

async function digestOf(uris: InstanceUris): Promise<string> {
  const families = await withFamilyModules(defaultFamilies(), process.argv.slice(3));
  const instance = await families.open(uris, 'read-write', {
    files: nodeFileLayer,
    isAudited: true,
  });
  try {
    return (await digestInstance(instance)).root;
  } finally {
    await instance.close();
  }
}
