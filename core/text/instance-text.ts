/**
 * An instance as people read it and type it again: by the short URI that commands take. Records
 * hold its three URIs, and `local` has them below one directory.
 */
interface Places {
  readonly log: string;
  readonly meta: string;
  readonly snapshot: string;
  readonly groupId?: string | undefined;
}

export function instanceText({ log, meta, snapshot, groupId }: Places): string {
  const short = log.replace(/\/log$/, '');
  const isWhole = meta === `${short}/raft_meta` && snapshot === `${short}/snapshot`;
  return isWhole && groupId === undefined ? short : log;
}

/** The same, where only its log is known, if it is one of these instances. */
export function instanceAt(log: string, among: readonly Places[]): string {
  const found = among.find((uris) => uris.log === log);
  return found === undefined ? log : instanceText(found);
}
