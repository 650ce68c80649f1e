/** What the thousands of processes that tests start inherit, so that they cost less. */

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

/** For npm. */
export function registryEnvironment({ env } = process): NodeJS.ProcessEnv {
  return { NODE_EXTRA_CA_CERTS: env[keptCertificates], ...env };
}
