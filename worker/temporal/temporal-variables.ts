/**
 * Reads Temporal's environment variables as people write them. The SDK alone takes every value of
 * TEMPORAL_TLS but `1` and `true` for false, takes an empty variable for a value, and ignores a
 * misspelled name.
 */
import { switchValue } from '../../core/text/switch-value.ts';

type Variables = Readonly<Record<string, string | undefined>>;

const switches: readonly string[] = ['TEMPORAL_TLS', 'TEMPORAL_TLS_DISABLE_HOST_VERIFICATION'];

const knownNames: readonly RegExp[] = [
  /^TEMPORAL_(ADDRESS|NAMESPACE|API_KEY|CONFIG_FILE|PROFILE|CODEC_(ENDPOINT|AUTH)|GRPC_META_.+)$/,
  /^TEMPORAL_TLS(_SERVER_NAME|_DISABLE_HOST_VERIFICATION)?$/,
  /^TEMPORAL_TLS_(CLIENT_CERT|CLIENT_KEY|SERVER_CA_CERT)_(PATH|DATA)$/,
  // These are for Temporal's own server and command line.
  /^TEMPORAL_(VERSION_CHECK_DISABLED|DEBUG|ENV|ENV_FILE|(CLI|UI)_\w+)$/,
  // Kubernetes sets these for each service whose name begins with "temporal".
  /_(SERVICE_HOST|SERVICE_PORT_\w+|PORT|PORT_\d+_\w+)$/,
];

/** An empty variable counts as unset, except the kind that removes a header of the profile. */
export function isBlank(name: string, value: string): boolean {
  return /^(TEMPORAL_(?!GRPC_META_)|QUORUMSHIFT_)/.test(name) && value.trim() === '';
}

/** The variables as the SDK understands them. @throws `variable.invalid` */
export function sdkVariables(variables: Variables = process.env): Record<string, string> {
  const entries = Object.entries(variables).flatMap(([name, value]): [string, string][] => {
    if (value === undefined || isBlank(name, value)) return [];
    return [[name, switches.includes(name) ? String(switchValue(name, value)) : value]];
  });
  return Object.fromEntries(entries);
}

/** One sentence for each unknown name. None quotes a value, which may be a secret. */
export function variableWarnings(variables: Variables = process.env): string[] {
  return Object.keys(variables).flatMap((name) => {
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
  if (switchValue('TEMPORAL_TLS', value) !== true || value === '1' || value === 'true') return '';
  return ` (TEMPORAL_TLS=${value} enables TLS since 0.9.0; set it to false if the server has none)`;
}
