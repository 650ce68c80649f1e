/**
 * Whether a gRPC connection uses an HTTP proxy. By default, grpc-js uses the proxy even for this
 * machine's loopback, and reads `no_proxy` only in lower case, without spaces, ports or `*`.
 */
import { BlockList, isIP } from 'node:net';

/** Those that grpc-js reads, in its order. */
const proxyVariables = ['grpc_proxy', 'https_proxy', 'http_proxy'];
const bypassVariables = ['no_grpc_proxy', 'no_proxy', 'NO_PROXY'];

/** A proxy would resolve these names to its own machine. */
const thisMachine = ['localhost', '127.0.0.0/8', '::1', '0.0.0.0', '::'];

/** The variable that names the proxy for `host:port`; null for a direct connection. */
export function proxyVariableFor(address: string, env = process.env): string | null {
  const variable = proxyVariables.find((name) => env[name]);
  return variable === undefined || bypassesProxy(address, env) ? null : variable;
}

/** Whether `host:port` is this machine, or is listed in `no_proxy`. */
export function bypassesProxy(address: string, env: NodeJS.ProcessEnv): boolean {
  const target = splitPort(address.replace(/^dns:\/*/, ''));
  const listed = bypassVariables.flatMap((name) => env[name]?.split(/[\s,]+/) ?? []);
  return [...thisMachine, ...listed].some((entry) => covers(entry, target));
}

/** The channel arguments that make grpc-js follow {@link proxyVariableFor}. */
export function proxyChannelArgs(address: string): { readonly 'grpc.enable_http_proxy': number } {
  return { 'grpc.enable_http_proxy': proxyVariableFor(address) === null ? 0 : 1 };
}

interface HostAndPort {
  readonly host: string;
  readonly port: string | undefined;
}

function splitPort(text: string): HostAndPort {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(text) ?? [];
  return { host: (bracketed ?? plain ?? text).toLowerCase(), port };
}

/** An entry is `*`, a domain with its subdomains, an address or a CIDR range. */
function covers(entry: string, target: HostAndPort): boolean {
  if (entry === '*') return true;
  const { host, port } = splitPort(entry);
  if (host === '' || (port !== undefined && port !== target.port)) return false;
  if (isIP(target.host) !== 0) return isInRange(target.host, host);
  return `.${target.host}`.endsWith(`.${host.replace(/^\*?\./, '')}`);
}

function isInRange(address: string, range: string): boolean {
  const [, network = '', bits] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
  const [family, allBits] =
    isIP(address) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const prefix = Number(bits ?? allBits);
  if (isIP(network) !== isIP(address) || prefix > allBits) return false;
  const list = new BlockList();
  list.addSubnet(network, prefix, family);
  return list.check(address, family);
}
