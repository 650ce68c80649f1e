/**
 * Formats an instance as the short URI that commands accept, so that people can type it again.
 * Records hold an instance's three URIs, which `local` keeps below one directory.
 */

/** The URIs of an instance. */
export interface Places {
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

/**
 * Returns the {@link instanceText} of an instance of which only the log is known, if it is one of
 * these instances. Otherwise it returns the log's URI.
 */
export function instanceAt(log: string, among: readonly Places[]): string {
  const found = among.find((uris) => uris.log === log);
  return found === undefined ? log : instanceText(found);
}
