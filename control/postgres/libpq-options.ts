/**
 * Reads a connection's options from its URL and the environment, as libpq does. `pg` would ignore
 * most of them, and so connect with less protection than the operator has asked for. Each option
 * is therefore either honored or refused by name. The list is `PQconninfoOptions` in libpq's
 * fe-connect.c. No error quotes a value, which could be a secret.
 */

interface Rule {
  readonly variable?: string;
  /** The values that are honored; absent if all are. */
  readonly values?: readonly string[];
}

const tlsVersions = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];

const rules = {
  host: { variable: 'PGHOST' },
  port: { variable: 'PGPORT' },
  dbname: { variable: 'PGDATABASE' },
  user: { variable: 'PGUSER' },
  password: { variable: 'PGPASSWORD' },
  options: { variable: 'PGOPTIONS' },
  application_name: { variable: 'PGAPPNAME' },
  fallback_application_name: {},
  connect_timeout: { variable: 'PGCONNECT_TIMEOUT' },
  client_encoding: { variable: 'PGCLIENTENCODING', values: ['UTF8', 'UTF-8', 'utf8', 'utf-8'] },
  keepalives: { values: ['0', '1'] },
  keepalives_idle: {},
  target_session_attrs: {
    variable: 'PGTARGETSESSIONATTRS',
    values: ['any', 'read-write', 'primary'],
  },
  load_balance_hosts: { variable: 'PGLOADBALANCEHOSTS', values: ['disable'] },
  channel_binding: { variable: 'PGCHANNELBINDING', values: ['disable', 'prefer', 'require'] },
  // Without Kerberos, libpq also connects under `prefer`.
  gssencmode: { variable: 'PGGSSENCMODE', values: ['disable', 'prefer'] },
  sslmode: {
    variable: 'PGSSLMODE',
    values: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'],
  },
  sslnegotiation: { variable: 'PGSSLNEGOTIATION', values: ['postgres', 'direct'] },
  sslcompression: { variable: 'PGSSLCOMPRESSION', values: ['0'] },
  sslsni: { variable: 'PGSSLSNI', values: ['1'] },
  sslcertmode: { variable: 'PGSSLCERTMODE', values: ['disable', 'allow'] },
  sslcert: { variable: 'PGSSLCERT' },
  sslkey: { variable: 'PGSSLKEY' },
  sslrootcert: { variable: 'PGSSLROOTCERT' },
  sslcrl: { variable: 'PGSSLCRL' },
  ssl_min_protocol_version: { variable: 'PGSSLMINPROTOCOLVERSION', values: tlsVersions },
  ssl_max_protocol_version: { variable: 'PGSSLMAXPROTOCOLVERSION', values: tlsVersions },
} as const satisfies Record<string, Rule>;

/** The variables of libpq's other options. `pg` reads PGPASSFILE itself. */
const refusedVariables = [
  'PGSERVICE',
  'PGHOSTADDR',
  'PGSSLCRLDIR',
  'PGREQUIRESSL',
  'PGREQUIREPEER',
  'PGREQUIREAUTH',
  'PGMINPROTOCOLVERSION',
  'PGMAXPROTOCOLVERSION',
  'PGKRBSRVNAME',
  'PGGSSLIB',
  'PGGSSDELEGATION',
  'PGOAUTHCAFILE',
];

export type OptionName = keyof typeof rules;

/** An empty option is treated as absent. */
export type LibpqOptions = Readonly<Partial<Record<OptionName, string>>>;

/**
 * Reads the options from the URL and the environment. The URL takes precedence.
 * @throws Error that names the option or variable
 */
export function libpqOptions(url: string, env: NodeJS.ProcessEnv): LibpqOptions {
  const given = optionsIn(url);
  const unknown = [...given.keys()].find((name) => !Object.hasOwn(rules, name));
  if (unknown !== undefined)
    throw new Error(`the URL's option "${unknown}" is not supported, so correct or remove it`);
  const refused = refusedVariables.find((name) => env[name]);
  if (refused !== undefined) throw new Error(`${refused} is not supported, so unset it`);
  const entries = Object.entries<Rule>(rules).flatMap(([name, { variable = '', values }]) => {
    const value = given.get(name) ?? env[variable] ?? '';
    if (value === '') return [];
    if (values?.includes(value) === false)
      throw new Error(`${given.has(name) ? name : variable} must be one of ${values.join(', ')}`);
    return [[name, value] as const];
  });
  return Object.fromEntries(entries);
}

/**
 * Reads a URL's options. Unlike in a form, `+` does not mean a space. The last of several values
 * counts.
 */
function optionsIn(url: string): Map<string, string> {
  const { username, hostname, port, pathname } = new URL(url);
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  const parts = Object.entries({ user: username, host, port, dbname: pathname.slice(1) });
  const query = (/\?(.*)/s.exec(url)?.[1] ?? '').split('&').filter((pair) => pair !== '');
  const pairs = query.map((pair) => {
    const [name = '', value, ...more] = pair.split('=');
    if (value === undefined || more.length > 0)
      throw new Error(`the URL's option "${name}" needs one "=", and %3D for any other`);
    return [name, value] as const;
  });
  return new Map(
    [...parts.filter(([, value]) => value !== ''), ...pairs].map(([name, value]) => [
      decodeURIComponent(name),
      decodeURIComponent(value),
    ]),
  );
}

/** @throws Error unless the option is absent or a whole number from 1 to `most` */
export function numberIn(options: LibpqOptions, name: OptionName, most: number): number | null {
  const text = options[name];
  if (text === undefined) return null;
  if (/^[1-9]\d*$/.test(text) && Number(text) <= most) return Number(text);
  const { variable }: Rule = rules[name];
  throw new Error(`${name}${variable ? ` (${variable})` : ''} must be a number from 1 to ${most}`);
}
