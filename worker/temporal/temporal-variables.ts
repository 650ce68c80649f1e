/**
 * Reads Temporal's environment variables as people write them. The SDK alone takes every value of
 * TEMPORAL_TLS but `1` and `true` for false, and ignores a misspelled name.
 */
type Variables = Readonly<Record<string, string | undefined>>;

const isTrue = (value: string): boolean => /^(1|t|true|y|yes|on)$/i.test(value.trim());
const isFalse = (value: string): boolean => /^(0|f|false|n|no|off|)$/i.test(value.trim());

const knownNames: readonly RegExp[] = [
  /^TEMPORAL_(ADDRESS|NAMESPACE|API_KEY|CONFIG_FILE|PROFILE|CODEC_(ENDPOINT|AUTH)|GRPC_META_.+)$/,
  /^TEMPORAL_TLS(_SERVER_NAME|_DISABLE_HOST_VERIFICATION)?$/,
  /^TEMPORAL_TLS_(CLIENT_CERT|CLIENT_KEY|SERVER_CA_CERT)_(PATH|DATA)$/,
  // These are for Temporal's own server and command line.
  /^TEMPORAL_(VERSION_CHECK_DISABLED|DEBUG|ENV|ENV_FILE|(CLI|UI)_\w+)$/,
  // Kubernetes sets these for each service whose name begins with "temporal".
  /_(SERVICE_HOST|SERVICE_PORT_\w+|PORT|PORT_\d+_\w+)$/,
];

/** The variables as the SDK understands them. */
export function sdkVariables(variables: Variables = process.env): Record<string, string> {
  const entries = Object.entries(variables).flatMap(([name, value]): [string, string][] =>
    value === undefined ? [] : [[name, name === 'TEMPORAL_TLS' ? String(isTrue(value)) : value]],
  );
  return Object.fromEntries(entries);
}

/** One sentence for each unknown name or value. None quotes a value, which may be a secret. */
export function variableWarnings(variables: Variables = process.env): string[] {
  return Object.entries(variables).flatMap(([name, value = '']) => {
    if (name === 'TEMPORAL_TLS' && !isTrue(value) && !isFalse(value))
      return 'TEMPORAL_TLS has an unknown value, so TLS is off. Set it to true or false.';
    if (!name.startsWith('TEMPORAL_') || knownNames.some((known) => known.test(name))) return [];
    return `${name} is unknown, and has no effect. Correct its name (docs/operate/production.md), or unset it.`;
  });
}

const said = new Set<string>();

/** Reports each warning about this process's variables once. */
export function warnOfVariables(say: (text: string) => void): void {
  for (const text of variableWarnings().filter((one) => !said.has(one))) {
    said.add(text);
    say(text);
  }
}

/** Explains a failed connection that may have worked without TLS before an upgrade; else empty. */
export function tlsHint(): string {
  const value = process.env['TEMPORAL_TLS'] ?? '';
  if (!isTrue(value) || value === '1' || value === 'true') return '';
  return ` (TEMPORAL_TLS=${value} enables TLS since 0.9.0; set it to false if the server has none)`;
}
