/**
 * The files and directories that a server's next start opens (SITE-3). Pure. The rules follow the
 * programs' source, and test/e2e/hashicorp/start-files.test.ts starts real servers without
 * each file. A setting that no rule knows is judged by its form.
 */
import { dirname, join, resolve } from 'node:path';

import { variableInUse, type Variables } from '../../core/raft/client-settings.ts';
import { isAtLeast, type ProgramName, type Version } from '../../core/raft/programs.ts';
import { runsOpenBao } from '../../core/raft/server-processes.ts';
import { keySettings, sealPlugins, sealsIn, sealStanza } from './seal-stanzas.ts';
import type { ConfigFile } from './server-config.ts';
import { blocksOf, flagsOf, type Setting } from './server-settings.ts';

export interface Starting {
  readonly program?: ProgramName | undefined;
  readonly files: readonly ConfigFile[];
  readonly argv: readonly string[];
  readonly cwd: string;
  readonly variables?: Variables;
  readonly version?: Version | null | undefined;
}

export interface StartFile {
  readonly path: string;
  /** The setting or variable that names it. */
  readonly setting: string;
  /** Otherwise the start may need it. */
  readonly isRequired: boolean;
  /** The server creates a file in this directory, and need not read it. */
  readonly isParent?: true;
  readonly isFromEnvironment?: true;
}

interface Scope extends Starting {
  /** The value of another setting of the same block; empty if it has none. */
  readonly beside: (key: string) => string;
  readonly merged: ReadonlyMap<string, string>;
  readonly variable: (name: string) => string;
  readonly key: string;
  readonly isOpenBao: boolean;
}

/** `elsewhere`: the start does not need it, or another check looks for it. */
type Need = 'required' | 'possible' | 'elsewhere';

interface Rule {
  readonly names: RegExp;
  readonly need: (scope: Scope) => Need;
  /** What the value must begin with to name a file. */
  readonly scheme?: 'file://' | 'unix://';
  readonly isParent?: true;
}

const isOn = (value: string): boolean => /^(1|t|true)$/i.test(value);
const requiredIf = (is: boolean): Need => (is ? 'required' : 'possible');
const required = (): Need => 'required';

const isSince = ({ version }: Scope, since: Version): boolean =>
  version != null && isAtLeast(version, since);

/** A CA's file precedes its directory, and half a key pair is ignored. */
function ofTls({ key, beside }: Pick<Scope, 'key' | 'beside'>): Need {
  if (key.endsWith('ca_path'))
    return beside(key.replace('path', 'file')) ? 'elsewhere' : 'required';
  const pair = ['cert_file', 'key_file'].map((half) => key.replace(/(cert|key)_file$/, half));
  return requiredIf(pair.every((half) => beside(half) !== ''));
}

/** Consul takes each setting from the protocol's block, then from `defaults`, then from the top. */
function ofConsulTls(block: string): Rule['need'] {
  return (scope) => {
    const chains = ['https', 'grpc', 'internal_rpc'].map((one) => [
      `tls/${one}/`,
      'tls/defaults/',
      '',
    ]);
    const needs = chains.flatMap((chain) => {
      const giver = (key: string) => chain.find((one) => scope.merged.get(one + key));
      const beside = (key: string) => scope.merged.get(`${giver(key)}${key}`) ?? '';
      return giver(scope.key) === block ? ofTls({ key: scope.key, beside }) : [];
    });
    return needs.includes('required') ? 'required' : (needs[0] ?? 'elsewhere');
  };
}

function ofListener({ key, beside }: Scope): Need {
  if (isOn(beside('tls_disable'))) return 'elsewhere';
  if (key === 'tls_acme_ca_root') return beside('tls_cert_file') ? 'elsewhere' : 'required';
  if (key !== 'tls_client_ca_file') return 'required';
  return requiredIf(isOn(beside('tls_require_and_verify_client_cert')));
}

const usesHttps = ({ beside, variable }: Scope): boolean =>
  isOn(beside('ssl') || variable('CONSUL_HTTP_SSL')) ||
  beside('scheme') === 'https' ||
  beside('address').startsWith('https:');

/** The variables of the client with which a server reaches its transit seal, by their settings. */
const transitVariables: Readonly<Record<string, string>> = {
  tls_ca_cert: 'CACERT',
  tls_ca_path: 'CAPATH',
  tls_client_cert: 'CLIENT_CERT',
  tls_client_key: 'CLIENT_KEY',
  token: 'TOKEN',
};

function ofTransit({ key, beside, variable }: Scope): Need {
  const isReplaced = variable(`BAO_${transitVariables[key]}`) !== '';
  return requiredIf(!isReplaced && !(key === 'tls_ca_path' && beside('tls_ca_cert') !== ''));
}

const inSeal = (rest: string): RegExp => new RegExp(`^${sealStanza}/${rest}$`);
const tlsKeys = '(ca_file|ca_path|cert_file|key_file)';

/** The first rule for a name counts. The programs share few names, and mean the same by them. */
const rules: readonly Rule[] = [
  { names: /^pid_file$/, need: required, isParent: true },
  {
    names: /^log_file$/,
    need: (scope) => {
      if (scope.program === 'nomad') return 'elsewhere';
      return requiredIf(scope.program !== 'consul' || isSince(scope, [1, 11]));
    },
    isParent: true,
  },
  {
    names: /^(server\/)?license_path$/,
    need: ({ variables = {} }) =>
      requiredIf(!Object.keys(variables).some((name) => /^\w+_LICENSE(_PATH)?$/.test(name))),
  },
  // Consul
  ...['', 'tls/defaults/', 'tls/https/', 'tls/grpc/', 'tls/internal_rpc/'].map((block) => ({
    names: new RegExp(`^${block}${tlsKeys}$`),
    need: ofConsulTls(block),
  })),
  { names: /^addresses\/(https?|grpc(_tls)?)$/, need: required, scheme: 'unix://', isParent: true },
  // Nomad, which reads unused certificates for its metrics since 1.11.3, and their key since 2.0.
  {
    names: /^tls\/(ca|cert|key)_file$/,
    need: (scope) =>
      requiredIf(
        isOn(scope.beside('rpc')) ||
          isOn(scope.beside('http')) ||
          isSince(scope, scope.key === 'key_file' ? [2, 0] : [1, 11, 3]),
      ),
  },
  {
    names: /^consul\/(ca|cert|key)_file$/,
    need: (scope) => (usesHttps(scope) ? ofTls(scope) : 'elsewhere'),
  },
  {
    names: /^client\/host_volume\/[^/]+\/path$/,
    need: ({ merged }) => (isOn(merged.get('client/enabled') ?? '') ? 'required' : 'elsewhere'),
  },
  { names: /^(vault\/ca_path|keyring\/transit\/tls_(ca|client)_\w+)$/, need: () => 'possible' },
  // Vault and OpenBao
  { names: /^listener\/tcp\/tls_((cert|key|client_ca)_file|acme_ca_root)$/, need: ofListener },
  { names: /^listener\/unix\/address$/, need: required, isParent: true },
  {
    // Only the joins of the storage itself are started.
    names: /^(storage|backend)\/raft\/retry_join\/leader_(ca_cert|client_cert|client_key)_file$/,
    need: required,
  },
  {
    names: /^(storage|backend)\/consul\/tls_(ca|cert|key)_file$/,
    need: (scope) => (usesHttps(scope) ? ofTls(scope) : 'elsewhere'),
  },
  {
    names: /^plugin_directory$/,
    need: (scope) => requiredIf(scope.isOpenBao && isSince(scope, [2, 6])),
  },
  { names: inSeal('transit/tls_(ca_cert|ca_path|client_cert|client_key)'), need: ofTransit },
  { names: inSeal('transit/token'), need: ofTransit, scheme: 'file://' },
  { names: inSeal('kmip/(ca_cert|client_cert|client_key)'), need: required },
  { names: inSeal(`static/(${keySettings.join('|')})`), need: () => 'elsewhere' },
  { names: inSeal('(pkcs11/lib|gcpckms/credentials)'), need: () => 'possible' },
];

/** These blocks add up. A setting of any other replaces an earlier one. */
const repeated = new RegExp(`^(listener|keyring|${sealStanza})/|/retry_join/`);

const flagSettings: Readonly<Record<string, string>> = {
  '-pid-file': 'pid_file',
  '-log-file': 'log_file',
  '-client': 'client/enabled',
  '-consul-ssl': 'consul/ssl',
  '-consul-ca-file': 'consul/ca_file',
  '-consul-cert-file': 'consul/cert_file',
  '-consul-key-file': 'consul/key_file',
};

export function startFiles(server: Starting): StartFile[] {
  const { program, files, argv, variables = {} } = server;
  const flags = flagsOf(argv);
  const inline = flags.flatMap(([name, text]) => (name === '-hcl' ? text : []));
  const blocks = [...files.map(({ text }) => text ?? ''), ...inline].flatMap(blocksOf);
  const isRepeated = (block: readonly Setting[]) => block.some(([name]) => repeated.test(name));
  const merged = new Map([
    ...blocks.filter((block) => !isRepeated(block)).flat(),
    ...flags.flatMap(settingOfFlag),
  ]);
  const isOpenBao = runsOpenBao(program, argv);
  const variable = (name: string): string =>
    variables[isOpenBao ? variableInUse(name, variables) : name.replace(/^BAO_/, 'VAULT_')] ?? '';
  const shared = { ...server, merged, isOpenBao, variable };
  const named = [merged, ...blocks.filter(isRepeated).map((block) => new Map(block))].flatMap(
    (settings) =>
      [...settings].flatMap(([name, value]) => {
        const key = name.slice(name.lastIndexOf('/') + 1);
        const beside = (other: string) => settings.get(name.slice(0, -key.length) + other) ?? '';
        return filesOf([name, value], { ...shared, key, beside });
      }),
  );
  return [...named, ...pluginsOf(shared), ...ofEnvironment(shared)];
}

function settingOfFlag([flag, value]: Setting): Setting[] {
  const name = flagSettings[flag];
  if (name === undefined) return [];
  return [[name, /(enabled|ssl)$/.test(name) ? String(value !== 'false') : value]];
}

function filesOf([setting, value]: Setting, scope: Scope): StartFile[] {
  const rule = rules.find(({ names }) => names.test(setting));
  if (rule === undefined) {
    const [, path] =
      (setting.endsWith('_file') ? /^(?:file:\/\/)?(\/.*)/ : /^file:\/\/(\/.*)/).exec(value) ?? [];
    return path === undefined ? [] : [{ path, setting, isRequired: false }];
  }
  const { scheme = '', isParent } = rule;
  const need = rule.need(scope);
  if (need === 'elsewhere') return [];
  // Consul takes several addresses in one value.
  return (scheme === 'unix://' ? value.split(/\s+/) : [value])
    .filter((one) => one.startsWith(scheme) && one !== scheme && !one.startsWith('@'))
    .map((one) => {
      const given = one.slice(scheme.length);
      // The name of a log file may be left out.
      const path = resolve(scope.cwd, isParent ? dirname(`${given}-`) : given);
      return { path, setting, isRequired: need === 'required', ...(isParent && { isParent }) };
    });
}

type Shared = Omit<Scope, 'key' | 'beside'>;

/** OpenBao runs the plug-in of a seal at each start. By default, it downloads no image again. */
function pluginsOf({ files, cwd, merged, variable }: Shared): StartFile[] {
  const types = new Set([...sealsIn(files).map(({ type }) => type), variable('BAO_SEAL_TYPE')]);
  const directory = resolve(cwd, merged.get('plugin_directory') ?? '');
  return sealPlugins(files)
    .filter((name) => types.has(name))
    .flatMap((name) => {
      const setting = `plugin/kms/${name}`;
      const get = (key: string): string => merged.get(`${setting}/${key}`) ?? '';
      const file = get('image')
        ? get('version') && `kms-${name}-${get('version')}`
        : get('command');
      const isRequired = !get('image') || !isOn(merged.get('plugin_auto_download') ?? '');
      return file === '' ? [] : { path: join(directory, file), setting, isRequired };
    });
}

/** The clients inside a server read their usual variables. */
function ofEnvironment({ program, files, cwd, merged, variable, isOpenBao }: Shared): StartFile[] {
  const hasTransit =
    variable('BAO_SEAL_TYPE') === 'transit' ||
    sealsIn(files).some(({ type }) => type === 'transit');
  const asksConsul =
    program === 'nomad' ||
    [...merged.keys()].some((name) =>
      /^(service_registration|storage|backend)\/consul\//.test(name),
    );
  const ofSeal = [variable('BAO_CACERT') ? 'CACERT' : 'CAPATH', 'CLIENT_CERT', 'CLIENT_KEY'];
  const needed = [
    ...(hasTransit ? ofSeal.map((name) => `BAO_${name}`) : []),
    ...(asksConsul ? ['CONSUL_HTTP_TOKEN_FILE'] : []),
  ];
  return [...needed, `${program?.toUpperCase()}_LICENSE_PATH`]
    .filter((name) => variable(name) !== '')
    .map((name) => ({
      path: resolve(cwd, variable(name)),
      setting: isOpenBao ? name : name.replace(/^BAO_/, 'VAULT_'),
      isRequired: needed.includes(name),
      isFromEnvironment: true,
    }));
}
