/**
 * Limits the load of a test run. Vitest counts only files, although one may boot three machines and
 * the next may start nothing. So each file first takes slots by its weight. The file holds its
 * slots through a connection to the run's main process, so they are freed however its own process
 * ends.
 */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** Four files keep two cores busy, because many wait for processes most of the time. */
export const filesAtOnce = 4;

export const slotCount = 7;

/**
 * Slots by the beginning of a path below `test/`. The first match counts, and the default is one.
 */
const weights: readonly (readonly [RegExp, number])[] = [
  // These need an idle machine, or keep a whole one busy.
  [/^(control\/machines-down|e2e\/(fleet\/fleet-simulation|machines\/migrate-plat))/, slotCount],
  [/^(e2e\/machines\/|e2e\/failures\/starved|e2e\/cluster\/five-nodes|integrations\/braft\/)/, 3],
  // Clusters and fleets, with an agent for each machine.
  [/^e2e\/(cluster|fleet|hashicorp|signing|demo|failures\/kill|replica\/adopt)/, 2],
  [
    /^(docs\/.*tutorial|soak\/live-soak|web\/(starting|steering|forms|scheduled|incident|live-))/,
    2,
  ],
];

export function weightOf(file: string): number {
  return weights.find(([files]) => files.test(file))?.[1] ?? 1;
}

/** Grants slots in the order of the requests, so that light files cannot starve a heavy one. */
export async function serveSlots(path: string): Promise<Server> {
  const requests = new Map<Socket, { readonly weight: number; isGranted: boolean }>();
  const grant = (): void => {
    let free = slotCount;
    for (const [socket, request] of requests) {
      free -= request.weight;
      if (free < 0) return;
      if (!request.isGranted) socket.write('granted');
      request.isGranted = true;
    }
  };
  const server = createServer((socket) => {
    socket.once('data', (data: Buffer) => {
      requests.set(socket, { weight: data.readUInt8(), isGranted: false });
      grant();
    });
    // A killed process may reset its connection, which then closes as usual.
    socket.on('error', () => {});
    socket.once('close', () => {
      requests.delete(socket);
      grant();
    });
  });
  await once(server.listen(path), 'listening');
  return server;
}

/** Waits for slots. They are held until the returned connection, or this process, ends. */
export async function takeSlots(path: string, weight: number): Promise<Socket> {
  const socket = connect(path);
  socket.write(Buffer.of(weight));
  await once(socket, 'data');
  return socket.unref();
}

/**
 * Frees what the previous file of a shared process still holds. Its own `afterAll` could not,
 * because vitest omits that if the file is skipped or fails to load.
 */
export const fileResources = { release: (): void => {} };
