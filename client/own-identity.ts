/** The user who runs this process, as recorded with operations. It is not verified. */
import { hostname, userInfo } from 'node:os';

/** `<user>@<machine>` */
export function ownIdentity(): string {
  return `${userName()}@${hostname()}`;
}

/** In a container a user may have no name, only a number. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return `uid-${process.getuid?.() ?? 'unknown'}`;
  }
}
