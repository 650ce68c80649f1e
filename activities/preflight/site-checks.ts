/** Runs the checks of a node's site, and applies the operator's overrides to them (SITE-1). */
import { messageOf } from '../../core/errors.ts';
import { hasVaultApi } from '../../core/raft/programs.ts';
import {
  addOverrides,
  isAllowed,
  overrideText,
  type SiteTerms,
  type WithSiteTerms,
} from '../../core/migration/overrides.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { AgentContext } from '../agent-context.ts';
import { StatusError } from '../members/adapters/http-call.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import type { StopManner } from '../members/adapters/server-program.ts';
import type { Dependent, Site, SiteCheck } from '../server/site.ts';
import { shrunkenText } from '../../core/raft/stop-verdict.ts';
import { Obstacle, uncheckable, unchecked, type Check, type Warning } from './findings.ts';

interface Asked extends WithSiteTerms {
  readonly input: MigrationInput;
  /** The storage that the node runs on, if that is not the source. */
  readonly uris?: InstanceUris;
}

const settingRemedy = 'put that back, and give it to the tool that manages the configuration';

/**
 * Runs and records all checks of the node's site except {@link groupChecks}.
 * @returns the site, if the node has one
 */
export async function checkSite(
  context: AgentContext,
  asked: Asked,
  check: Check,
): Promise<Site | null> {
  const { input, uris = input.source } = asked;
  const site = await context.sites
    ?.find({ replica: input.replica, uris })
    .catch(async (error: unknown) => {
      const claim = 'the server would start again';
      await check('unit readable', claim, async () => unanswered(claim, error));
    });
  if (!site) return null;
  const terms = addOverrides(asked, input.policy.allow);
  const [from, to] = [input.source, input.target].map((one) => context.families.familyOf(one).name);
  const change = input.mode === 'binary' ? 'program' : from === to ? 'nothing' : 'setting';
  const kept = from === 'wal' && to === 'wal' ? [settingCheck(site)] : [];
  const same = site.sameMember?.([input.source, input.target]) ?? [];
  await judge(
    [await dependentChecks(site, terms), same, site.checks(change), kept].flat(),
    terms,
    check,
  );
  return site;
}

export async function judge(
  checks: readonly SiteCheck[],
  terms: SiteTerms,
  check: Check,
): Promise<void> {
  for (const { name, claim, override, measure } of checks) {
    await check(name, claim, () =>
      measure().catch((error: unknown) => {
        if (!(error instanceof Obstacle)) return unanswered(claim, error);
        const { message, remedy } = error;
        if (override === undefined) throw error;
        if (isAllowed(terms, override)) return { warning: message, remedy, override };
        throw new Obstacle(message, `${remedy}, ${overrideText(override)}`, override);
      }),
    );
  }
}

/**
 * Turns the error into a warning that `claim` could not be checked, because a server that is down
 * or sealed can still be migrated. An `Obstacle` is thrown again.
 */
export function unanswered(claim: string, error: unknown): Warning {
  if (error instanceof Obstacle) throw error;
  const remedy =
    error instanceof StatusError && [401, 403].includes(error.status)
      ? 'give the token the permissions in docs/integrate/cluster-adapters.md'
      : 'plan again while the server responds, or make sure of it yourself';
  return unchecked(`whether ${claim}: ${messageOf(error)}`, remedy);
}

export function settingCheck(site: Site): SiteCheck {
  const measure = async () => {
    const problem = await site.settingProblem();
    if (problem === undefined) return uncheckable(`whether ${claim}: the agent cannot read it`);
    if (problem !== null) throw new Obstacle(problem, settingRemedy);
    return 'it does';
  };
  const claim = 'the configuration on disk selects the store in use';
  return { name: 'setting kept', claim, override: 'reverted-setting', measure };
}

/** Builds the checks that query the server itself (SITE-5, SITE-12). */
export function groupChecks(
  { config }: Pick<AgentContext, 'config'>,
  input: MigrationInput,
  manner?: StopManner,
): SiteCheck[] {
  const access = serverAccessOf(config, input.replica);
  if (access === null) return [];
  const server = serverPrograms[access.kind];
  const rejoins: SiteCheck = {
    name: 'server rejoins',
    claim: 'the server rejoins after a stop',
    override: 'leaves-cluster',
    measure: () => server.rejoins(new ServerApi(access), manner),
  };
  const { otherWork } = server;
  const own = [rejoins];
  if (otherWork !== undefined) {
    own.push({
      name: 'other work',
      claim: 'the stop ends no other work of the server’s process',
      override: access.kind === 'consul' ? 'stops-dns' : 'drains-client',
      measure: () => otherWork(new ServerApi(access), manner),
    });
  }
  // Vault's autopilot keeps at least three voters.
  if (input.standalone !== null || hasVaultApi(access.kind)) return own;
  const measure = async () => {
    const shrunken = shrunkenText(await server.adapter(access).view());
    if (shrunken !== null) throw new Obstacle(shrunken, 'bring the missing server back');
    return 'it has not';
  };
  const claim = 'the group has not shrunk below three servers';
  return [...own, { name: 'group complete', claim, override: 'shrunken-group', measure }];
}

/** Omits the units that lose nothing by the stop, and that systemd runs again with the server. */
export function affected(dependents: readonly Dependent[]): Dependent[] {
  return dependents.filter(({ isIdle, returns }) => isIdle !== true || returns !== true);
}

/**
 * Builds the remedy for dependent units. A one-shot unit, such as one that unseals Vault, must
 * still run after each start.
 */
function dependentRemedy({ unit }: Site, dependents: readonly Dependent[]): string {
  const names = (isOneShot: boolean): string =>
    dependents.flatMap(({ name, isIdle = false }) => (isIdle === isOneShot ? name : [])).join(' ');
  return [
    names(true) &&
      `run "systemctl add-wants ${unit} ${names(true)}", so that each start repeats that`,
    names(false) &&
      `if they can outlast its restart, make them depend on it with Wants= instead ("systemctl edit --full ${names(false)}")`,
  ]
    .filter(Boolean)
    .join('; ');
}

async function dependentChecks(site: Site, terms: SiteTerms): Promise<SiteCheck[]> {
  const found = site.dependents();
  const known = await found.catch(() => []);
  if (known === null) return [];
  const isAccepted = isAllowed(terms, 'dependent-units');
  const stops: SiteCheck = {
    name: 'dependent units',
    claim: 'the stop takes no other unit down',
    override: 'dependent-units',
    measure: async () => {
      const all = (await found) ?? [];
      const names = affected(all).map(({ name }) => name);
      if (all.length === 0) return 'none';
      if (names.length === 0) return `${all.map(({ name }) => name).join(', ')} runs again with it`;
      const text = `stopping the server also stops ${names.join(', ')}`;
      if (!isAccepted) throw new Obstacle(text, dependentRemedy(site, affected(all)));
      throw new Obstacle(
        `${text}; they are started again before the next server, but Quorumshift does not know their quorum or seal`,
        'make sure that they recover from a restart on one machine after another',
      );
    },
  };
  if (!isAccepted || affected(known).length === 0) return [stops];
  const measure = async () => {
    const lost = affected(known).flatMap(({ name, obstacle }) =>
      obstacle === null ? [] : `${name} would stay down, because ${obstacle}`,
    );
    if (lost.length > 0) throw new Obstacle(lost.join('; '), 'correct that');
    return 'it may';
  };
  const claim = 'the agent may start them again';
  return [stops, { name: 'dependents start', claim, override: 'unstartable-units', measure }];
}
