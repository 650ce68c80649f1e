/** What the thousands of processes that tests start inherit, so that they cost less. */

/** Keeps NODE_EXTRA_CA_CERTS for those that need it. */
const keptCertificates = 'QUORUMSHIFT_TEST_CA_CERTS';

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
