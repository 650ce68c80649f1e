/** The user who runs this process, as recorded with operations. It is not verified. */
import { hostname, userInfo } from 'node:os';

/** Names this process's user, as `<user>@<machine>`. */
export function ownIdentity(): string {
  return `${userName()}@${hostname()}`;
}

/** Returns the user's name. In a container a user may have no name, only a number. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return `uid-${process.getuid?.() ?? 'unknown'}`;
  }
}
