/**
 * A mirror of Node's downloads and of npm's registry on loopback, which serves a directory. As a
 * program, it takes that directory and a port.
 */
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export interface Mirror {
  readonly url: string;
  /** The request targets so far. Those of a client that uses it as a proxy are whole URLs. */
  readonly requests: string[];
  readonly server: Server;
}

/** The directory has `dist/` as nodejs.org does, and `packages/<name>@<version>.tgz`. */
export async function startMirror(directory: string, port = 0): Promise<Mirror> {
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    const path = decodeURIComponent(new URL(url, 'http://mirror').pathname);
    if (path.startsWith('/moved/')) {
      response.writeHead(302, { location: path.slice('/moved'.length) }).end();
      return;
    }
    const body = path.startsWith('/npm/')
      ? packument(path.slice('/npm/'.length))
      : readFile(join(directory, path));
    body.then(
      (found) => response.setHeader('cache-control', 'no-store').end(found),
      () => response.writeHead(404).end('{}'),
    );
  }).listen(port, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  async function packument(name: string): Promise<string> {
    const files = await readdir(join(directory, 'packages', dirname(name)));
    const file = files.find((one) => one.startsWith(`${basename(name)}@`));
    if (file === undefined) throw new Error(`there is no ${name}`);
    const version = basename(file, '.tgz').split('@')[1] ?? '';
    const dist = { tarball: `${url}/packages/${dirname(name)}/${file}` };
    return JSON.stringify({ name, versions: { [version]: { name, version, dist } } });
  }

  return { url, requests, server };
}

export function mirrorVariables(url: string): Record<string, string> {
  return { NODEJS_ORG_MIRROR: `${url}/dist`, npm_config_registry: `${url}/npm/` };
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  console.log((await startMirror(process.argv[2] ?? '', Number(process.argv[3]))).url);
