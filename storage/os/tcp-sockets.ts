/** The TCP sockets of this network namespace, from /proc/net (proc(5)). */
import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';

export interface Endpoint {
  /** As in a URL, so an IPv6 address is in brackets. */
  readonly host: string;
  readonly port: number;
}

export interface TcpSocket {
  readonly local: Endpoint;
  readonly remote: Endpoint;
  readonly uid: number;
  /** The target of its links in /proc/PID/fd. */
  readonly link: string;
}

const states = { established: '01', listening: '0A' };

export async function tcpSockets(wanted: keyof typeof states): Promise<TcpSocket[]> {
  const tables = ['tcp', 'tcp6'].map((name) =>
    readFile(`/proc/net/${name}`, 'utf8').catch(() => ''),
  );
  return (await Promise.all(tables))
    .join('')
    .split('\n')
    .flatMap((line) => {
      const [, local = '', remote = '', state, , , , uid, , inode] = line.trim().split(/\s+/);
      if (state !== states[wanted]) return [];
      return {
        local: endpointOf(local),
        remote: endpointOf(remote),
        uid: Number(uid),
        link: `socket:[${inode}]`,
      };
    });
}

/** The address is printed as 32-bit words in the machine's byte order. */
function endpointOf(text: string): Endpoint {
  const [address = '', port = ''] = text.split(':');
  const bytes = Buffer.from(address, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const groups = bytes.toString('hex').match(/.{4}/g) ?? [];
  const host =
    bytes.length === 4 ? bytes.join('.') : new URL(`http://[${groups.join(':')}]`).hostname;
  return { host, port: Number.parseInt(port, 16) };
}
