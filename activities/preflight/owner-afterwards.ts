/** Says who will write a replica's storage once its live migration has ended (CUT-10). */
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import { existingParent } from '../../storage/binding/locations/access-checks.ts';
import type { Family, InstanceUris } from '../../storage/contracts.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Warning } from './findings.ts';

const cost =
  'every write still goes through the storage host, which must keep running; commits take about twice as long';

export function ownerAfterwards(
  { process, withProcess }: Pick<ReplicaStatus, 'process' | 'withProcess'>,
  { name, inProcess }: Family,
  { changesDisk = false } = {},
): string | Warning {
  if (process === undefined) {
    return withProcess
      ? 'unknown, because its process is stopped'
      : `unless its process opens ${name} when it restarts, ${cost}`;
  }
  if (process.families.includes(name)) {
    const when = process.takesBack ? 'without a restart' : 'when it restarts';
    const limit = process.takesBack && !inProcess ? ', once its log is short' : '';
    const opens = `its process opens ${name} itself ${when}${limit}`;
    if (!changesDisk) return opens;
    return {
      warning: `${opens}, and then writes its snapshots on another file system than now`,
      remedy:
        'if the service hard-links its data into snapshots, keep them on its file system, or add storage=host to its URI',
    };
  }
  return {
    warning: `its process cannot open ${name}, so ${cost} and snapshots are stored twice`,
    remedy: `to avoid that, ${inProcess ? '' : 'choose rocksdb, and '}build the service with the current plug-in and -DQUORUMSHIFT_ROCKSDB=ON`,
  };
}

export async function snapshotsChangeDisk(
  { files, families }: AgentContext,
  { source, target }: { readonly source: InstanceUris; readonly target: InstanceUris },
): Promise<boolean> {
  const devices = new Set<bigint | undefined>();
  for (const { role, path } of [source, target].flatMap((uris) =>
    families.familyOf(uris).places(uris),
  )) {
    if (role !== 'snapshot' && role !== 'all') continue;
    devices.add(
      (await files.stat(await files.realPath(await existingParent(files, path))))?.device,
    );
  }
  return devices.size > 1;
}
