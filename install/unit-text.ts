/** The units of the roles, which are those of examples/systemd. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { fail } from '../core/errors.ts';
import { launcher, programDirectory, type Role } from '../core/installed-paths.ts';

export function inPackage(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url));
}

/** An upgrade by `enroll` deletes this build, but keeps its launcher. */
export function ownCommand(): string[] {
  const isEnrolled =
    existsSync(launcher) && process.execPath.startsWith(`${realpathSync(programDirectory)}/`);
  return isEnrolled ? [launcher] : [process.execPath, inPackage('bin/quorumshift.mjs')];
}

/** @param command runs Quorumshift on the unit's machine */
export function unitText(
  role: Role,
  { user, listen }: { readonly user: string; readonly listen?: string },
  command = ownCommand(),
): string {
  const template = readFileSync(inPackage(`examples/systemd/quorumshift-${role}.service`), 'utf8');
  const program = command.map(unitWord).join(' ');
  if (listen !== undefined) placeOf(listen);
  const more = listen === undefined || role === 'host' ? '' : ` --listen ${listen}`;
  const written = template.replace(
    /^ExecStart=\S+(.*)$/m,
    (_, rest: string) => `ExecStart=${program}${rest}${more}`,
  );
  return withUser(written, user);
}

export function withUser(unit: string, user: string): string {
  const written = unit.replace(/^User=.*$/m, () => `User=${user.replaceAll('%', '%%')}`);
  // Root would be unable to read the files of another user.
  return user === 'root' ? written.replace('CapabilityBoundingSet=\n', '') : written;
}

/** A directory's users have names such as `CORP\vault`. @throws `usage.invalid` */
export function requireUserName(user: string): void {
  if (!/^\w([\w.@\\-]{0,254}[\w.$-])?$/.test(user))
    throw fail('usage.invalid', { reason: '--user must be the name of a user' });
}

/** systemd.service(5), "Command lines". */
function unitWord(word: string): string {
  return /^[\w/.@+-]+$/.test(word) ? word : JSON.stringify(word).replaceAll(/[%$]/g, '$&$&');
}

export function placeOf(listen: string): { address: string; port: number } {
  const [, bracketed, address = bracketed, port] =
    /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(listen) ?? [];
  if (address === undefined || Number(port) > 65_535)
    throw fail('usage.invalid', { reason: '--listen must be like 0.0.0.0:9465' });
  return { address, port: Number(port) };
}
