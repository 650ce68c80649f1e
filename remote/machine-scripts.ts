/**
 * The shell scripts that run on a machine before our own code does. They contain only a digest and
 * a directory. Names and secrets travel on standard input (peer.ts).
 */
import { basename, dirname } from 'node:path';

import { programDirectory } from './enrollment.ts';
import { quoted } from '../core/text/shell-word.ts';
import { home, jobFile, statusCommand, type Purpose } from './contract.ts';
import type { Upload } from './upload.ts';

export interface Placement {
  readonly digest: string;
  /** Holds the files instead of /opt. `home` is then a link, by which later commands find them. */
  readonly directory?: string | undefined;
}

/** The directories that are offered if the directory is not usable. */
const otherDirectories = '/usr/local/lib /usr/local/share /var/lib /srv /root';

const unitDirectory = '/etc/systemd/system';

export const brokenNode = 'the uploaded node does not work there';

const runtime = (digest: string, within = home): string => `${within}/${digest.slice(0, 16)}`;

/** The line on standard error with which a script begins its next step (waits.ts). */
export const stepMark = (name: 'unpack' | 'greeting'): string => `quorumshift-step-${name}`;

const bootId = '$(cat /proc/sys/kernel/random/boot_id)';

export const otherMachine =
  'its name leads to another machine than a moment ago, or it was rebooted';

/** Ends with {@link otherMachine} unless it runs where the inspection has printed that `boot`. */
export function onlyOn(boot: string, script: string): string {
  return `[ "${bootId}" = ${quoted(boot)} ] || { echo "${otherMachine}" >&2; exit 1; }; ${script}`;
}

/** Adds the lines that an inspection with this digest would have printed. */
export function withUnpacked(facts: string, digest: string): string {
  const lines = facts.split('\n');
  const has = (name: string, within: string): string[] =>
    lines.includes(`unpacked=${runtime(digest, within)}`) ? [`has=${name}`] : [];
  return [facts, ...has('runtime', home), ...has('build', programDirectory)].join('\n');
}

/**
 * Changes nothing, and prints `name=value` lines for machine-obstacles.ts. The upload depends on
 * them, so a caller without a digest uses {@link withUnpacked} afterwards.
 */
export function inspectScript(
  { digest, directory = dirname(home) }: Partial<Placement>,
  tools: readonly string[],
): string {
  return [
    // It ends here if it may run no program, as under sudo's `noexec`.
    'platform=$(uname -sm)',
    'set +e',
    'PATH=$PATH:/usr/sbin:/sbin',
    'echo',
    `echo "boot=${bootId}"`,
    'echo "platform=$platform"',
    'echo "libc=$(getconf GNU_LIBC_VERSION 2>/dev/null)"',
    '[ -d /run/systemd/system ] && echo has=systemd',
    'for is in is-enabled is-active; do systemctl -q $is quorumshift-agent 2>/dev/null && echo has=agent; done',
    ...(digest === undefined
      ? [
          `for one in ${home}/* ${programDirectory}/*; do [ -d "$one" ] && echo "unpacked=$one"; done`,
        ]
      : [
          `[ -d ${runtime(digest)} ] && echo has=runtime`,
          `[ -d ${runtime(digest, programDirectory)} ] && echo has=build`,
        ]),
    `[ -e ${jobFile} ] && echo has=job`,
    `for tool in ${tools.join(' ')}; do command -v $tool >/dev/null || echo lacks=$tool; done`,
    'ldconfig -p | while read -r name rest; do echo "library=$name"; done',
    'flaws() { findmnt -rno FSTYPE,OPTIONS -T "$1" | tail -n 1 | tr ", " "\\n\\n" | grep -xE "noexec|ro|tmpfs"; }',
    `flaws ${unitDirectory} | grep -qx ro && echo readonly=${unitDirectory}`,
    `dir=${quoted(directory)}`,
    `for used in ${programDirectory} ${home}; do [ -d $used ] && dir=$(dirname "$(realpath $used)"); done`,
    'echo "directory=$dir"',
    `[ -d "$dir" ] || [ "$dir" = ${dirname(home)} ] || echo flaw=missing`,
    'for flaw in $(flaws "$dir"); do echo flaw=$flaw; done',
    'stat -fc "free=%a %S" "$dir"',
    'owner() { stat -c "$1=%u $(ls -ld "$2" | cut -d " " -f 1) %g %n" "$2"; } 2>/dev/null',
    `for at in "$dir" ${dirname(home)} "$(realpath -m "$dir")" "$(realpath -m ${dirname(home)})"; do while [ "\${#at}" -gt 1 ]; do owner owner "$at"; at=$(dirname "$at"); done; done`,
    `for own in ${home} ${programDirectory}; do owner own $own; owner own "$dir/\${own##*/}"; done`,
    'systemctl -q is-active fapolicyd 2>/dev/null && echo has=fapolicyd',
    'label() { grep -qs 1 /sys/fs/selinux/enforce && stat -Lc %C "$1" | cut -d : -f 3 | grep -vxE "usr_t|bin_t"; }',
    'for type in $(label "$dir"); do echo label=$type; done',
    `for other in ${otherDirectories}; do [ -w $other ] && [ -z "$(flaws $other; label $other)" ] && echo usable=$other && stat -fc "free:$other=%a %S" $other; done`,
    'while read -r name kib rest; do [ $name = MemAvailable: ] && echo "memory=$kib 1024"; done </proc/meminfo',
    'true',
  ].join('; ');
}

/**
 * Builds the script that unpacks the upload. The runtime gets its name only when it is verified,
 * durable, and known to run.
 * @param hasBuild an enrolled agent has the same files, so nothing is uploaded
 */
export function unpackScript(
  { digest, directory = dirname(home) }: Placement,
  hasBuild = false,
): string {
  const build = runtime(digest, programDirectory);
  const unpack = ['cat >upload', ...verifyAndUnpack(digest)];
  return [
    `real=${quoted(`${directory}/${basename(home)}`)}`,
    `if [ -d ${programDirectory} ]; then real=$(dirname "$(realpath ${programDirectory})")/${basename(home)}; fi`,
    // A link may lead to a disk that is not mounted, with the job of an open migration.
    `if [ -L ${home} ] || [ -d ${home} ]; then real=$(realpath -e ${home}); fi`,
    // In a sticky directory, another user may have taken one of the names since the inspection.
    '(umask 022; mkdir -p -m 700 "$real")',
    `[ -d ${home} ] || { ln -sT "$real" ${home}; sync ${dirname(home)}; }`,
    `for own in "$real" ${home}; do [ "$(stat -c %u "$own")" = 0 ] || { echo "$own belongs to another user" >&2; exit 1; }; done`,
    'chmod 700 "$real"',
    `new=$(mktemp -d ${home}/new.XXXXXX)`,
    `trap 'rm -rf "$new"; if rmdir "$real" 2>/dev/null; then rm -f ${home}; fi' EXIT`,
    'cd "$new"',
    ...(hasBuild ? [`cp -alT ${build} . 2>/dev/null || cp -aT ${build} .`] : unpack),
    'answer=$(bin/node -p "6 * 7") && status=0 || status=$?',
    `[ "$answer" = 42 ] || { echo "${brokenNode}: it printed '$answer', and ended with status $status" >&2; exit 1; }`,
    'sync -f .',
    `mv -T "$new" ${runtime(digest)}`,
  ].join('; ');
}

/** Removes what {@link unpackScript} has made, unless a session has used the directory. */
export function discardScript({ digest }: Placement): string {
  return [
    `[ "$(ls -A ${home}/)" = ${basename(runtime(digest))} ] || exit 0`,
    `real=$(realpath -e ${home})`,
    `rm -rf ${runtime(digest)}`,
    'rmdir "$real"',
    `rm -f ${home}`,
  ].join('; ');
}

export function sessionScript({ digest }: Placement, purpose: Purpose = 'migrate'): string {
  return `exec ${runtime(digest)}/bin/node ${runtime(digest)}/dist/commands/session-main.js ${purpose}`;
}

/**
 * Unpacks the upload from standard input into memory, and runs trim-main.ts there. It mounts its
 * own tmpfs, because /run is often small, and mounted with noexec.
 */
export function memoryScript({ digest, bytes, needs }: Upload): string {
  return [
    'new=$(mktemp -d /run/quorumshift-trim.XXXXXX)',
    `trap 'cd /; umount -l "$new" || true; rmdir "$new"' EXIT`,
    "trap 'exit 1' HUP INT PIPE TERM",
    `mount -t tmpfs -o mode=700,size=${needs.diskBytes} quorumshift "$new"`,
    'cd "$new"',
    `head -c ${bytes.length} >upload`,
    ...verifyAndUnpack(digest),
    `echo ${stepMark('greeting')} >&2`,
    'bin/node dist/commands/trim-main.js',
  ].join('; ');
}

function verifyAndUnpack(digest: string): string[] {
  return [
    `echo ${stepMark('unpack')} >&2`,
    `echo '${digest}  upload' | sha256sum -c --quiet >&2`,
    'tar -xzif upload',
    'rm upload',
  ];
}

/** Changes nothing. An installation of 6acfd42 prints only its job. */
export const statusScript: string = [
  `[ -e ${jobFile} ] && [ "$(stat -c %u ${home})" = 0 ] || exit 0`,
  'echo',
  `printf 'job=%s\\n' "$(tr -d '\\n' <${jobFile})"`,
  `if [ -x ${statusCommand} ]; then ${statusCommand}; fi`,
].join('; ');
