/** Explains a Vault server that runs without a Raft log. */
import { runningProcess } from '../../activities/server/find-server.ts';
import { configOf } from '../../activities/server/server-config.ts';
import { blockPathsOf } from '../../activities/server/server-settings.ts';

/** Null unless the configuration of one of these processes names another storage. */
export async function otherStorageText(
  pids: readonly number[],
  title: string = 'Vault',
): Promise<string | null> {
  for (const pid of pids) {
    const running = await runningProcess(pid);
    const files = running === null ? [] : (await configOf('vault', running)).files;
    const storage = files
      .flatMap(({ text }) => blockPathsOf(text ?? ''))
      .flatMap((path) => /^(?:storage|backend)\/(\w+)$/.exec(path)?.[1] ?? [])
      .at(-1);
    if (storage === undefined || storage === 'raft') continue;
    return storage === 'consul'
      ? `${title} stores its data in Consul, whose servers have the Raft log; run "quorumshift migrate consul" or "enroll consul" with one of those`
      : `${title} uses the storage "${storage}", which has no Raft log to migrate or compact`;
  }
  return null;
}
