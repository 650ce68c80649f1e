/**
 * Whether a server of Vault or OpenBao could set up its seals after a restart (SITE-10). Only an
 * active Vault server reports a test of its seal, which may be ten minutes old. So the agent also
 * connects to a transit seal, without a token or a certificate, and looks for the files of a static
 * seal, without reading them.
 */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';

import { messageOf } from '../../core/errors.ts';
import { variableInUse, type Variables } from '../../core/raft/client-settings.ts';
import { actualProgram, isAtLeast, type Release } from '../../core/raft/programs.ts';
import type { ServerAccess } from '../../schemas/agent-config.ts';
import { callMember, StatusError } from '../members/adapters/http-call.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import { isActive, vaultProgram } from '../members/adapters/vault-adapter.ts';
import { isSealHealthy, unsealKeys } from '../members/adapters/vault-seal.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { statOf } from './find-server.ts';
import { environmentOf } from './processes.ts';
import { keyFilesOf, keySettings, sealPlugins, sealsIn, type Seal } from './seal-stanzas.ts';
import { changedSince, unreadText, type ServerConfig } from './server-config.ts';
import type { SiteCheck } from './site.ts';
import { passes } from './unit-checks.ts';

interface SealedServer {
  readonly access: ServerAccess;
  readonly config: Pick<ServerConfig, 'files'> | null;
  readonly running: {
    readonly pid: number;
    readonly cwd: string;
    readonly startedMs?: number;
  } | null;
}

interface SeenServer extends SealedServer {
  readonly isOpenBao: boolean;
  /** Since 2.7, OpenBao has only three seals of its own. */
  readonly needsPlugins: boolean;
  readonly variables: Variables;
}

/** `untested`: nothing speaks against it, but the agent can never test the server's credentials. */
interface Answer {
  readonly is: 'available' | 'untested' | 'unavailable' | 'unknown';
  readonly text: string;
}

const claim = 'the server could unseal itself again';
const unreachableCodes = /^(ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|ENOTFOUND|EAI_AGAIN)$/;
const proxyVariables = /^(https?_proxy|(vault|bao)_(http_proxy|proxy_addr))$/i;
/** Of 32 bytes that are raw, in base64 without or with padding, or in hex. */
const keyLengths = [32, 43, 44, 64];

const repair = 'make the seal available first';
const removal = 'remove the disabled seal from its configuration, if the seal migration has ended';

export function sealCheck(server: SealedServer): SiteCheck {
  const measure = async (): Promise<string | Warning> => {
    const { access, running } = server;
    const release: Partial<Release> = await vaultProgram
      .release(new ServerApi(access))
      .catch(() => ({}));
    const isOpenBao = actualProgram(access.kind, release) === 'openbao';
    const needsPlugins = isOpenBao && isAtLeast(release.version ?? [0, 0], [2, 7]);
    const variables = running === null ? {} : await environmentOf(running.pid);
    return requireSeals({ ...server, isOpenBao, needsPlugins, variables });
  };
  return { name: 'seal available', claim, override: 'unavailable-seal', measure };
}

async function requireSeals(server: SeenServer): Promise<string | Warning> {
  const seals = sealsOf(server);
  const ask = (isDisabled: boolean): Promise<Answer[]> =>
    Promise.all(
      seals.filter((one) => one.isDisabled === isDisabled).map((one) => askSeal(one, server)),
    );
  const [enabled, disabled, keys] = await Promise.all([
    ask(false),
    ask(true),
    unsealKeys(server.access),
  ]);
  const refusal = (lost: readonly Answer[], remedy: string): Obstacle =>
    new Obstacle(`the server would not start again, because ${textOf(lost)}`, remedy);
  if (disabled.some(isLost)) throw refusal(disabled.filter(isLost), removal);
  if (enabled.length > 0 && enabled.every(isLost)) throw refusal(enabled, repair);
  const unread = unreadText(server.config);
  const unseen = unread === null ? null : uncheckable(`the seals of its next start: ${unread}`);
  const isByHand = keys !== null && enabled.length === 0;
  const found = isByHand ? 'its key holders unseal it' : await requireAutomatic(enabled, server);
  if (disabled.some(({ is }) => is !== 'available'))
    return unchecked(
      `the credentials of a seal that each start needs: ${textOf(disabled)}`,
      removal,
    );
  return typeof found === 'string' ? (unseen ?? found) : found;
}

async function requireAutomatic(
  enabled: readonly Answer[],
  server: SeenServer,
): Promise<string | Warning> {
  const isProven = enabled.some(({ is }) => is === 'available');
  const answers = isProven ? enabled : [...enabled, await requireReport(server)];
  const changes = await changesOf(server.config?.files.map(({ path }) => path) ?? [], server);
  const doubts = [...answers, ...changes].filter((one) => isLost(one) || one.is === 'unknown');
  if (doubts.length > 0)
    return unchecked(
      `whether ${claim}: ${textOf(doubts)}`,
      'make sure that its seal is available, with the same key',
    );
  return answers.some(({ is }) => is === 'available')
    ? textOf(answers)
    : uncheckable(`the credentials of its seal: ${textOf(answers)}`);
}

/** A standby repeats its last result for ever, whether that was good or bad. */
async function requireReport({ access, isOpenBao }: SeenServer): Promise<Answer> {
  const silent: Answer = { is: 'untested', text: 'the server reports no test of its seal' };
  if (isOpenBao) return silent;
  try {
    if (!(await isActive(new ServerApi(access))))
      return { is: 'untested', text: 'a standby does not test its seal' };
    if (await isSealHealthy(access))
      return { is: 'available', text: 'the server reports that its seal has passed its last test' };
  } catch (error) {
    // The report needs no token, so either status means that this version lacks it.
    if (error instanceof StatusError && [403, 404].includes(error.status)) return silent;
    return { is: 'unknown', text: `the server has not answered (${messageOf(error)})` };
  }
  throw new Obstacle('the server reports that its seal has failed its last test', repair);
}

const isLost = ({ is }: Answer): boolean => is === 'unavailable';

function textOf(answers: readonly Answer[]): string {
  return answers.map(({ text }) => text).join(', and ');
}

/** A running server proves only the files that it has started with. */
async function changesOf(paths: readonly string[], { running }: SealedServer): Promise<Answer[]> {
  const changed = await changedSince(paths, running?.startedMs ?? Infinity);
  return changed.map((path) => ({ is: 'unknown', text: `${path} has changed since its start` }));
}

function variableOf({ isOpenBao, variables }: SeenServer, name: string): string | undefined {
  return variables[variableInUse(`${isOpenBao ? 'BAO' : 'VAULT'}_${name}`, variables)];
}

/** The environment alone can select a seal. */
function sealsOf(server: SeenServer): Seal[] {
  const seals = sealsIn(server.config?.files ?? []);
  const type = variableOf(server, 'SEAL_TYPE') || 'shamir';
  if (type === 'shamir' || seals.some(({ isDisabled }) => !isDisabled)) return seals;
  return [...seals, { type, isDisabled: false, settings: new Map() }];
}

function nameOf({ isDisabled, type }: Seal): string {
  return `its ${isDisabled ? 'disabled ' : ''}${type} seal`;
}

async function askSeal(seal: Seal, server: SeenServer): Promise<Answer> {
  if (seal.type === 'transit') return askTransit(seal, server);
  if (seal.type === 'static') return findKeys(seal, server);
  const { config, needsPlugins } = server;
  const isDeclared = seal.type === 'kmip' || sealPlugins(config?.files ?? []).includes(seal.type);
  if (needsPlugins && !isDeclared && unreadText(config) === null)
    return { is: 'unavailable', text: `${nameOf(seal)} has no stanza plugin "kms" "${seal.type}"` };
  return { is: 'untested', text: `the agent does not contact ${nameOf(seal)}` };
}

async function findKeys(seal: Seal, server: SeenServer): Promise<Answer> {
  const { running, variables } = server;
  const files = keyFilesOf(seal, running?.cwd ?? '/');
  const answer = (is: Answer['is'], text: string): Answer => ({
    is,
    text: `the key of ${nameOf(seal)} ${text}`,
  });
  let doubt: Answer | undefined;
  for (const path of files) {
    // The unit may have private mounts, as for its credentials.
    const found = (await statOf(`/proc/${running?.pid}/root${path}`)) ?? (await statOf(path));
    if (found === null && (await passes(path)) === false)
      return answer('unavailable', `in ${path} is missing`);
    if (found?.isFile() !== true) doubt = answer('untested', `in ${path} is hidden from the agent`);
    else if (!keyLengths.includes(found.size))
      return answer('unavailable', `in ${path} has the invalid length ${found.size}`);
  }
  const isInEnvironment =
    !seal.settings.has('current_key') ||
    keySettings.some(
      (name) =>
        seal.settings.get(name)?.startsWith('env://') ||
        variables[`BAO_STATIC_SEAL_${name.toUpperCase()}`],
    );
  if (isInEnvironment) doubt = answer('untested', 'comes from the environment of each start');
  const [change] = await changesOf(files, server);
  return change ?? doubt ?? answer('available', 'is the one that the server has started with');
}

function transitAddress({ settings }: Seal, server: SeenServer): string {
  const { TRANSIT_WRAPPER_ADDR: first, VAULT_TRANSIT_SEAL_ADDR: second } = server.variables;
  // Unlike the seal's other settings, its address in the file precedes the client's variable.
  return (
    (server.isOpenBao && (first || second)) ||
    settings.get('address') ||
    variableOf(server, 'ADDR') ||
    ''
  );
}

async function askTransit(seal: Seal, server: SeenServer): Promise<Answer> {
  const { access, running, variables } = server;
  const address = transitAddress(seal, server);
  if (!/^https?:\/\//.test(address) || !URL.canParse(address))
    return { is: 'unknown', text: `the address of ${nameOf(seal)} is not known` };
  // The origin has no user name and no password.
  const { origin, pathname } = new URL(address);
  const answer = (is: Answer['is'], text: string): Answer => ({
    is,
    text: `${nameOf(seal)} at ${origin} ${text}`,
  });
  if (Object.entries(variables).some(([name, value]) => proxyVariables.test(name) && value !== ''))
    return answer('untested', 'may be behind a proxy');
  const caFile = seal.settings.get('tls_ca_cert') || variableOf(server, 'CACERT');
  const ca = caFile && (await readFile(resolve(running?.cwd ?? '/', caFile)).catch(() => null));
  const servername = seal.settings.get('tls_server_name');
  const timeoutMs = Math.ceil(access.timeoutSeconds * 1000);
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const text = await callMember({
      method: 'GET',
      url: new URL(`${origin}${pathname.replace(/\/+$/, '')}/v1/sys/seal-status`),
      timeoutMs,
      signal,
      tls: { ...(ca && { ca, allowPartialTrustChain: true }), ...(servername && { servername }) },
    });
    const sealed = /"sealed":\s*(true|false)/.exec(text)?.[1];
    if (sealed === undefined) return answer('unknown', 'does not answer as Vault does');
    return sealed === 'true' ? answer('unavailable', 'is sealed') : answer('untested', 'answers');
  } catch (error) {
    if (error instanceof StatusError)
      return answer('unknown', `responds with status ${error.status}`);
    const { code = '' } = error as NodeJS.ErrnoException;
    if (signal.aborted || unreachableCodes.test(code))
      return answer('unavailable', `is unreachable (${code || messageOf(error)})`);
    // It may require a client certificate, or have a CA that the agent may not read.
    return /CERT|SSL|TLS|UNABLE_TO|EPROTO/.test(code)
      ? answer('untested', 'accepts connections')
      : answer('unknown', `has not answered (${code || messageOf(error)})`);
  }
}
