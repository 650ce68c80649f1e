/** A network between a process and a server on this machine, which a test can cut. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

import { onTestFinished } from 'vitest';

export interface CuttableLink {
  readonly address: string;
  cut(): void;
  mend(): void;
}

/** It ends with the test. @param server `host:port` */
export async function linkTo(server: string): Promise<CuttableLink> {
  const { hostname, port } = new URL(`tcp://${server}`);
  const open = new Set<Socket>();
  let isCut = false;
  const listener = createServer((near) => {
    if (isCut) {
      near.destroy();
      return;
    }
    const far = connect(Number(port), hostname);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      open.add(from);
      from.pipe(to);
      from.on('error', () => {}).on('close', () => open.delete(from) && to.destroy());
    }
  }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const cut = (): void => {
    isCut = true;
    for (const socket of open) socket.destroy();
  };
  onTestFinished(() => {
    cut();
    listener.close();
  });
  const address = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  return { address, cut, mend: () => void (isCut = false) };
}
