import { fail } from '../../core/errors.ts';

/** For a command that uploads this machine's `node` to servers. @throws `usage.invalid` */
export function requireLinux(command: string): void {
  if (process.platform === 'linux') return;
  const reason = `${command} uploads this machine's node to the servers, so it cannot run on ${process.platform === 'darwin' ? 'macOS' : process.platform}; run it on a Linux bastion with the servers' architecture`;
  throw fail('usage.invalid', { reason });
}
