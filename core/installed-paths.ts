/** Where `setup` and `enroll` put the files of each role. */

export type Role = 'agent' | 'host' | 'control' | 'api';

export const environmentPath = '/etc/quorumshift/temporal.env';

export const polkitDirectory = '/etc/polkit-1/rules.d';

export const keyDir = '/etc/quorumshift/keys';

/** Has one directory for each build that a process still runs. */
export const programDirectory = '/opt/quorumshift-agent';

/** The units run this script, so an upgrade replaces one file, and none that operators edit. */
export const launcher = `${programDirectory}/quorumshift`;

export function configPath(role: Role): string {
  return `/etc/quorumshift/${role === 'agent' || role === 'host' ? `${role}.json` : 'control.yaml'}`;
}

export function unitName(role: Role): string {
  return `quorumshift-${role}.service`;
}

export function unitPath(role: Role): string {
  return `/etc/systemd/system/${unitName(role)}`;
}
