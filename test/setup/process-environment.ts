/** What the thousands of processes that tests start inherit. */
import { proxyVariable } from '../../worker/dev/own-servers.ts';

/** Keeps the proxy's variables, as JSON, for those that download. */
const keptProxy = 'QUORUMSHIFT_TEST_PROXIES';

/** Keeps NODE_EXTRA_CA_CERTS for those that need it. */
const keptCertificates = 'QUORUMSHIFT_TEST_CA_CERTS';

/**
 * Options of Node that NODE_OPTIONS may not have. V8 otherwise optimizes start-up code that never
 * runs again, which takes a quarter of the processor time of a short process. Later versions
 * of Node do not have this option.
 */
export const lightNode = process.version.startsWith('v20.') ? ['--interrupt-budget=2000000'] : [];

/** After the toolchains were installed: from then on only npm talks to other machines. */
export function lightenProcesses({ env } = process): void {
  // Temporal's server and Go's compiler collect less often, and use more memory.
  env['GOGC'] ??= '400';
  // With it Node reads all certificates at its start, which then takes three times as long.
  const certificates = env['NODE_EXTRA_CA_CERTS'];
  if (certificates !== undefined) env[keptCertificates] = certificates;
  delete env['NODE_EXTRA_CA_CERTS'];
}

/** After the toolchains were installed: tests have one time zone, one locale and no proxy. */
export function standardizeProcesses({ env } = process): void {
  const proxies = Object.entries(env).filter(([name]) => proxyVariable.test(name));
  if (proxies.length > 0) env[keptProxy] = JSON.stringify(Object.fromEntries(proxies));
  for (const name of Object.keys(env))
    if (proxyVariable.test(name) || /^(LC_|LANGUAGE$)/.test(name)) delete env[name];
  Object.assign(env, { TZ: 'UTC', LANG: 'C.UTF-8' });
  // A test that needs a build of Node starts a mirror, and no other may download one.
  env['NODEJS_ORG_MIRROR'] = 'http://127.0.0.1:1';
}

/** For a program that may download, such as Go. */
export function proxyEnvironment(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  return { ...(JSON.parse(env[keptProxy] ?? '{}') as NodeJS.ProcessEnv), ...env };
}

/** For npm. */
export function registryEnvironment({ env } = process): NodeJS.ProcessEnv {
  return { NODE_EXTRA_CA_CERTS: env[keptCertificates], ...proxyEnvironment(env) };
}
