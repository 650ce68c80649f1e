/**
 * The shell scripts that run on a machine before our own code does. They contain only a digest and
 * a directory. Names and secrets travel on standard input (peer.ts).
 */
import { basename, dirname } from 'node:path';

import { quoted } from '../core/text/shell-word.ts';
import { home, jobFile, statusCommand } from './contract.ts';

export interface Placement {
  readonly digest: string;
  /** Holds the files instead of /opt. `home` is then a link, by which later commands find them. */
  readonly directory?: string | undefined;
}

/** Offered if the directory is not usable. */
const otherDirectories = '/usr/local/lib /var/lib /srv /root';

const runtime = (digest: string): string => `${home}/${digest.slice(0, 16)}`;

/** Changes nothing, and prints `name=value` lines for machine-obstacles.ts. */
export function inspectScript(
  { digest, directory = dirname(home) }: Placement,
  tools: readonly string[],
): string {
  return [
    'set +e',
    'PATH=$PATH:/usr/sbin:/sbin',
    'echo',
    'echo "platform=$(uname -sm)"',
    'echo "libc=$(getconf GNU_LIBC_VERSION 2>/dev/null)"',
    '[ -d /run/systemd/system ] && echo has=systemd',
    'for is in is-enabled is-active; do systemctl -q $is quorumshift-agent 2>/dev/null && echo has=agent; done',
    `[ -d ${runtime(digest)} ] && echo has=runtime`,
    `for tool in ${tools.join(' ')}; do command -v $tool >/dev/null || echo lacks=$tool; done`,
    'ldconfig -p | while read -r name rest; do echo "library=$name"; done',
    'flaws() { findmnt -rno FSTYPE,OPTIONS -T "$1" | tail -n 1 | tr ", " "\\n\\n" | grep -xE "noexec|ro|tmpfs"; }',
    `dir=${quoted(directory)}`,
    `[ -d ${home} ] && dir=$(dirname "$(realpath ${home})")`,
    'echo "directory=$dir"',
    `[ -d "$dir" ] || [ "$dir" = ${dirname(home)} ] || echo flaw=missing`,
    'for flaw in $(flaws "$dir"); do echo flaw=$flaw; done',
    'stat -fc "free=%a %S" "$dir"',
    'stat -Lc "owner=%u %A" "$dir"',
    `for other in ${otherDirectories}; do [ -w $other ] && [ -z "$(flaws $other)" ] && echo usable=$other; done`,
    'true',
  ].join('; ');
}

/** The runtime gets its name only when it is verified, durable, and known to run. */
export function unpackScript({ digest, directory = dirname(home) }: Placement): string {
  return [
    `real=${quoted(`${directory}/${basename(home)}`)}`,
    // A link may lead to a disk that is not mounted, with the job of an open migration.
    `if [ -L ${home} ] || [ -d ${home} ]; then real=$(realpath -e ${home}); fi`,
    'install -d -m 700 -o 0 "$real"',
    `[ -d ${home} ] || { ln -sT "$real" ${home}; sync ${dirname(home)}; }`,
    `new=$(mktemp -d ${home}/new.XXXXXX)`,
    `trap 'rm -rf "$new"; if rmdir "$real" 2>/dev/null; then rm -f ${home}; fi' EXIT`,
    'cd "$new"',
    'cat >upload',
    `echo '${digest}  upload' | sha256sum -c --quiet >&2`,
    'tar -xzif upload',
    'rm upload',
    'bin/node --version',
    'sync -f .',
    `mv -T "$new" ${runtime(digest)}`,
  ].join('; ');
}

export function sessionScript({ digest }: Placement): string {
  return `exec ${runtime(digest)}/bin/node ${runtime(digest)}/dist/remote/machine/session-main.js`;
}

/** Changes nothing. An installation of 0.6.0 prints only its job. */
export const statusScript: string = [
  `[ -e ${jobFile} ] || exit 0`,
  'echo',
  `printf 'job=%s\\n' "$(tr -d '\\n' <${jobFile})"`,
  `if [ -x ${statusCommand} ]; then ${statusCommand}; fi`,
].join('; ');
