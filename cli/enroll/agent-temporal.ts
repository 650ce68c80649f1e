/** The agents' connection to Temporal. No credential of this machine is a default (ENROLL-3). */
import { dirname, resolve } from 'node:path';

import { certificatesIn } from '../../remote/shell-credentials.ts';
import { fail, messageOf } from '../../core/errors.ts';
import { environmentPath } from '../../core/installed-paths.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { temporalDirectory, type TemporalSettings } from '../../remote/enrollment.ts';
import { credentialIn, type CredentialKind } from '../../schemas/parsing/credential-text.ts';
import { readText, unreadableFile } from '../../schemas/parsing/text-file.ts';
import { connectConfig } from '../../worker/temporal/connect-config.ts';
import { readGiven, usage } from '../migrate/options.ts';
import { targetOf } from '../options/temporal-address.ts';
import { variablesIn, givenVariables, type GivenVariable } from '../../install/environment-file.ts';
import type { EnrollOptions, Linked, Run, WantedMachine } from './plan.ts';

const caVariable = 'TEMPORAL_TLS_SERVER_CA_CERT_PATH';

const pemKinds: Readonly<Record<string, CredentialKind>> = {
  TEMPORAL_TLS_SERVER_CA_CERT: 'caFile',
  TEMPORAL_TLS_CLIENT_CERT: 'certFile',
  TEMPORAL_TLS_CLIENT_KEY: 'keyFile',
};

const isCredential = (name: string): boolean =>
  /^TEMPORAL_(API_KEY|TLS_CLIENT_|GRPC_META_)/.test(name);

/** Such as `client-key.pem`. */
const placeOf = (variable: string): string =>
  `${temporalDirectory}/${variable
    .replaceAll(/^TEMPORAL_(TLS_)?|_PATH$/g, '')
    .replaceAll('_', '-')
    .toLowerCase()}.pem`;

/** A machine keeps the settings that it has, except for those that the options replace. */
export async function agentTemporal(
  options: EnrollOptions,
  { host, survey }: Pick<WantedMachine, 'host' | 'survey'>,
): Promise<TemporalSettings> {
  const { temporalEnv, agentAddress } = options;
  const present = survey.files[environmentPath];
  const usual =
    present === undefined
      ? publicSettings(options)
      : { variables: variablesIn(present), files: {} };
  const given =
    temporalEnv === undefined ? null : await readSettings(temporalEnv.replaceAll('{host}', host));
  const names = Object.keys(given?.variables ?? {});
  const stem = (name: string): string => name.replace(/_(PATH|DATA)$/, '');
  const isReplaced = (name: string): boolean =>
    (isCredential(name) && names.some(isCredential)) || names.map(stem).includes(stem(name));
  const kept = Object.entries(usual.variables).filter(([name]) => !isReplaced(name));
  return {
    variables: {
      ...Object.fromEntries(kept),
      ...given?.variables,
      ...(agentAddress && { TEMPORAL_ADDRESS: agentAddress }),
    },
    files: { ...usual.files, ...given?.files },
  };
}

/** @throws `enroll.no-temporal` with the problem of each machine */
export async function requireReach(
  { control: { client }, cluster }: Run,
  machines: readonly Linked<{ temporal: TemporalSettings }>[],
): Promise<void> {
  const { namespace } = client.options;
  const { namespaceInfo } = await client.workflowService.describeNamespace({ namespace });
  const lines = machines.map(async ({ link, temporal }) => {
    const answer = await link.call('probeTemporal', temporal);
    if ('problem' in answer) return `\n  ${link.name}: ${oneLine(answer.problem)}`;
    if (answer.id === (namespaceInfo?.id ?? '')) return '';
    return `\n  ${link.name}: its settings lead to another server or namespace than the control plane’s`;
  });
  const problems = (await Promise.all(lines)).join('');
  if (problems !== '') throw fail('enroll.no-temporal', { cluster, problems });
}

/** Where Temporal is, and how to verify it. */
function publicSettings(options: EnrollOptions): TemporalSettings {
  const { address, namespace } = targetOf(options);
  const { tls, apiKey } = connectConfig().connectionOptions;
  const { serverNameOverride: name, serverRootCACertificate: ca } = (tls !== true && tls) || {};
  const certificates = ca && certificatesIn(Buffer.from(ca).toString());
  return {
    variables: {
      TEMPORAL_ADDRESS: address,
      TEMPORAL_NAMESPACE: namespace,
      ...((tls ?? apiKey) && { TEMPORAL_TLS: 'true' }),
      ...(name && { TEMPORAL_TLS_SERVER_NAME: name }),
      ...(certificates && { [caVariable]: placeOf(caVariable) }),
    },
    files: certificates ? { [placeOf(caVariable)]: `${certificates}\n` } : {},
  };
}

async function readSettings(file: string): Promise<TemporalSettings> {
  const text = await readText(file).catch((cause: unknown) => {
    throw unreadableFile(file, cause) ?? usage(`${file} is not text`);
  });
  const [variables, files]: [Record<string, string>, Record<string, string>] = [{}, {}];
  for (const { name, value, line } of linesOf(file, text)) {
    const wrong = (reason: string): Error => usage(`line ${line} of ${file} ${reason}`);
    // A key in base64 that is alone on its line looks like a name.
    if (!/^TEMPORAL_(?!CONFIG_FILE|PROFILE)/.test(name))
      throw wrong('must set a TEMPORAL_* variable, and no profile');
    const kind = pemKinds[name.replace(/_(PATH|DATA)$/, '')];
    if (name.endsWith('_PATH')) {
      if (value.includes('-----')) throw wrong('must name a file');
      variables[name] = placeOf(name);
      files[placeOf(name)] = await readGiven(resolve(dirname(file), value), kind);
      continue;
    }
    try {
      variables[name] = kind && value ? credentialIn(kind, Buffer.from(value)) : value;
    } catch (error) {
      throw wrong(`cannot be used: ${messageOf(error)}`);
    }
  }
  return { variables, files };
}

function linesOf(file: string, text: string): GivenVariable[] {
  const form = `${file} must have lines such as TEMPORAL_API_KEY=<key>`;
  try {
    const lines = givenVariables(text);
    if (lines.length > 0) return lines;
  } catch (error) {
    throw usage(`${form}, but ${messageOf(error)}`);
  }
  throw usage(form);
}
