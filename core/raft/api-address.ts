/** The address of a server's API, which may be a Unix socket. Pure. */

/** The path in `unix:///path`; undefined for any other address. */
export function socketOf(address: string): string | undefined {
  return /^unix:\/\/(.+)/is.exec(address)?.[1];
}

/** @param path below `/v1/` */
export function requestUrl(address: string, path: string): URL {
  const base = socketOf(address) === undefined ? address.replace(/\/+$/, '') : 'http://localhost';
  return new URL(`${base}/v1/${path}`);
}

/** Whether the address means each machine's own server. */
export function isLocalAddress(address: string): boolean {
  return (
    socketOf(address) !== undefined ||
    /^(localhost|127\.[\d.]+|\[::1\])$/.test(new URL(address).hostname)
  );
}
