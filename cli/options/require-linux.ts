import { fail } from '../../core/errors.ts';

const systemNames: Readonly<Record<string, string>> = { darwin: 'macOS', win32: 'Windows' };

function refuse(what: string, remedy: string): never {
  const system = systemNames[process.platform] ?? process.platform;
  throw fail('usage.invalid', { reason: `${what} cannot run on ${system}; ${remedy}` });
}

/** For a command of the control machine. @throws `usage.invalid` */
export function requireLinux(command: string): void {
  if (process.platform !== 'linux')
    refuse(command, 'run it on the control machine, which needs Linux');
}

/** For `migrate`, whose own side also runs on macOS. @throws `usage.invalid` */
export function requireMigrateSystem({ ssh }: { readonly ssh?: unknown }): void {
  if (process.platform === 'linux') return;
  if (process.platform === 'win32') refuse('migrate', 'run it in WSL');
  if (process.platform !== 'darwin') refuse('migrate', 'run it on Linux or macOS');
  if (ssh === undefined) refuse('migrate without --ssh', 'name a Linux server with --ssh');
  console.error(
    'warning: migrate is written to work on macOS, but has never been run on a Mac; try it on a test cluster first',
  );
}
