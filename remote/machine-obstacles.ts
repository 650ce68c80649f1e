/** Finds everything that a machine lacks, from the output of `inspectScript`. Pure. */
import { printedWord } from '../core/text/shell-word.ts';
import type { Purpose } from './contract.ts';
import { bytesText } from '../core/text/amount-text.ts';
import { oneLine } from '../core/text/one-line.ts';
import { isOlder, type NodeNeeds, type UploadNeeds } from './upload-needs.ts';

/** The values of a script's lines `name=value`. */
export function valuesOf(output: string, name: string): string[] {
  const lines = output.split('\n').filter((line) => line.startsWith(`${name}=`));
  return lines.map((line) => line.slice(name.length + 1));
}

const flawTexts: Readonly<Record<string, string>> = {
  noexec: 'is mounted with noexec',
  ro: 'is read-only',
  tmpfs: 'does not survive a reboot',
  missing: 'does not exist',
};

export const openJobText =
  '"quorumshift migrate" has a migration open there; end it with --finalize or --rollback';

/** Lists the obstacles to running an agent on a machine. Each has its remedy. */
export function obstaclesIn(
  facts: string,
  needs: UploadNeeds,
  purpose: Purpose = 'migrate',
): string[] {
  const [platform = 'unknown'] = valuesOf(facts, 'platform');
  if (platform !== needs.platform)
    return [
      `it is ${oneLine(platform)}, and this installation is for ${needs.platform}; run the command on a machine of that kind`,
    ];
  const has = valuesOf(facts, 'has');
  const tools = valuesOf(facts, 'lacks');
  return [
    !has.includes('systemd') && 'it does not run systemd; install an agent by hand',
    purpose === 'enroll' && has.includes('job') && openJobText,
    purpose === 'migrate' &&
      has.includes('agent') &&
      'it has an installed agent; use "cluster start", or run "systemctl disable --now quorumshift-agent" there',
    tools.length > 0 && `it lacks ${tools.join(', ')}; install that with its package manager`,
    ...openPaths(facts, 'own').map(
      (path) =>
        `${path} can be changed by other users, and root would run what is in it; remove it, or give it to root alone`,
    ),
    ...(isInUse(facts) ? [] : ofParents(facts)),
    ...(isInUse(facts) ? [] : valuesOf(facts, 'readonly')).map(
      (path) => `${path} is read-only, and the agent needs a unit there; mount it read-write`,
    ),
    ...(has.includes('runtime') || has.includes('build')
      ? []
      : [...libraryObstacles(facts, needs), ofDirectory(facts, needs)]),
  ].flatMap((text) => (text === false ? [] : oneLine(text)));
}

/** Whether only a lack of disk space keeps the agent out, while the memory has room for it. */
export function fitsOnlyInMemory(facts: string, needs: UploadNeeds): boolean {
  return (
    !isInUse(facts) &&
    obstaclesIn(facts, needs).length > 0 &&
    obstaclesIn(facts, { ...needs, diskBytes: 0 }).length === 0 &&
    bytesIn(facts, 'memory') >= 2 * needs.diskBytes
  );
}

/** Multiplies a count by its unit. An amount that was not measured is no obstacle. */
function bytesIn(facts: string, name: string): number {
  const [count = Infinity, unit = 1] = valuesOf(facts, name)[0]?.split(' ').map(Number) ?? [];
  return count * unit;
}

export function warningsIn(facts: string): string[] {
  const [directory = ''] = valuesOf(facts, 'directory');
  const [label] = valuesOf(facts, 'label');
  return [
    label !== undefined &&
      `SELinux labels ${directory} as ${label}, which a unit may not run; if the agent does not start, choose a directory with usr_t or bin_t, as with --remote-dir ${valuesOf(facts, 'usable')[0] ?? '<directory>'}`,
    valuesOf(facts, 'has').includes('fapolicyd') &&
      `fapolicyd runs, and by default denies the agent's node and its .node libraries; allow ${directory}/quorumshift-migrate/ and ${directory}/quorumshift-agent/ in /etc/fapolicyd/rules.d`,
    ...(isInUse(facts) ? ofParents(facts) : []),
  ].flatMap((text) => (text === false ? [] : oneLine(text)));
}

/**
 * Tells whether a machine has a job or an agent. It may have an open migration, which a refusal
 * would block.
 */
function isInUse(facts: string): boolean {
  return valuesOf(facts, 'has').some((what) => what === 'job' || what === 'agent');
}

/**
 * Reports the parent directories that other users can change. /opt counts with any --remote-dir,
 * because it has the link by which root finds the agent.
 */
function ofParents(facts: string): string[] {
  return openPaths(facts, 'owner').map(
    (path) =>
      `${path} can be changed by other users, who could replace the agent that root runs; run "chown root ${printedWord(path)}; chmod go-w ${printedWord(path)}" there`,
  );
}

/**
 * Returns the listed paths in which another user can replace a file of root's. With an ACL, the
 * group's permissions are a mask.
 */
function openPaths(facts: string, name: 'own' | 'owner'): string[] {
  return [...new Set(valuesOf(facts, name))].flatMap((line) => {
    const [uid, mode = '', gid, ...path] = line.split(' ');
    const isShared = mode[8] === 'w' || (mode[5] === 'w' && (gid !== '0' || mode[10] === '+'));
    return uid !== '0' || (isShared && !/^l|t/i.test(mode)) ? path.join(' ') : [];
  });
}

function glibcIn(facts: string): string | null {
  return /^glibc ([\d.]+)$/.exec(valuesOf(facts, 'libc').join())?.[1] ?? null;
}

/** Lists the reasons why a machine cannot run a build of Node. */
export function libraryObstacles(facts: string, needs: NodeNeeds): string[] {
  const glibc = glibcIn(facts);
  const present = valuesOf(facts, 'library');
  const missing =
    present.length === 0 ? [] : needs.libraries.filter((one) => !present.includes(one));
  const official = 'run the command with a build from nodejs.org';
  const otherBuild = needs.isOfficial
    ? ''
    : ` or, if your node comes from a distribution, ${official}`;
  // Since Node 25, the official build needs that library too.
  const otherNode = missing.includes('libatomic.so.1')
    ? ', or run the command with Node 24 from nodejs.org'
    : needs.isOfficial
      ? ''
      : `, or ${official}`;
  return [
    glibc !== null &&
      needs.glibc !== null &&
      isOlder(glibc, needs.glibc) &&
      `it has glibc ${glibc}, and the agent needs ${needs.glibc}; upgrade the machine${otherBuild}`,
    missing.length > 0 &&
      `it lacks ${missing.join(', ')}, which the agent's node needs; install that there${otherNode}`,
  ].filter((text) => text !== false);
}

function ofDirectory(facts: string, { diskBytes }: UploadNeeds): string | false {
  const [directory = ''] = valuesOf(facts, 'directory');
  const free = bytesIn(facts, 'free');
  const flaws = valuesOf(facts, 'flaw').map((flaw) => flawTexts[flaw] ?? flaw);
  if (free < diskBytes)
    flaws.push(`has ${bytesText(free)} free, of ${bytesText(diskBytes)} that the agent needs`);
  if (/^(\/var)?\/tmp\/?$/.test(directory))
    flaws.push('is emptied by the system, and can be changed by other users');
  const other = valuesOf(facts, 'usable').find(
    (one) => one !== directory && bytesIn(facts, `free:${one}`) >= diskBytes,
  );
  const remedy =
    other === undefined && free < diskBytes
      ? 'free some space, or name a directory on another disk with --remote-dir'
      : `choose another directory, as with --remote-dir ${other ?? '<directory>'}`;
  return flaws.length > 0 && `${directory} ${flaws.join(' and ')}; ${remedy}`;
}
