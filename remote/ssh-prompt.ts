/** `ssh` asks for a password or a passphrase on the terminal, or through a program, but not us. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** sshd's default `LoginGraceTime`, after which it would not take an answer anyway. */
const graceSeconds = 120;

/**
 * Tells whether this `ssh`, or that of its jump host, waits for a person's answer.
 * @param seconds since its start
 */
export function isPrompting(pid: number | string, seconds = 0): boolean {
  const at = `/proc/${pid}`;
  try {
    const askpass = process.env['SSH_ASKPASS'] || 'ssh-askpass';
    const children = readFileSync(`${at}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
    return (
      readFileSync(`${at}/cmdline`, 'utf8').includes(askpass) ||
      readdirSync(`${at}/fd`).some((fd) => readlinkSync(`${at}/fd/${fd}`) === '/dev/tty') ||
      children.some((child) => isPrompting(child, seconds))
    );
  } catch {
    // The process cannot be examined, as on macOS, so it may ask anybody who is there.
    return seconds < graceSeconds && (process.stdin.isTTY || process.stderr.isTTY);
  }
}
