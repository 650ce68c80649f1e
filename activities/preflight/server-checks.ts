/** Preflight: asks a server with a built-in adapter whether it can take what is planned for it. */
import { addOverrides, strictTerms } from '../../core/migration/overrides.ts';
import {
  isAtLeast,
  programs,
  releaseText,
  untestedCaution,
  walCaution,
  walProblem,
} from '../../core/raft/programs.ts';
import { durationText } from '../../core/text/amount-text.ts';
import { shownChecks } from '../../core/view/plan-notes.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { AgentContext } from '../agent-context.ts';
import type { PreflightScope } from '../contract.ts';
import { serverAccessOf, serverPrograms } from '../members/adapters/registry.ts';
import { ServerApi } from '../members/adapters/server-api.ts';
import type { StopManner } from '../members/adapters/server-program.ts';
import { unsealKeys } from '../members/adapters/vault-seal.ts';
import { Obstacle, type Check, type Warning } from './findings.ts';
import { groupChecks, judge, unanswered } from './site-checks.ts';
import { tokenExpiry } from './token-checks.ts';

export async function checkServer(
  { config, families }: Pick<AgentContext, 'config' | 'families'>,
  {
    input,
    rollout,
    site = strictTerms,
    manner,
  }: PreflightScope & { readonly input: MigrationInput; readonly manner?: StopManner | undefined },
  check: Check,
): Promise<void> {
  const access = serverAccessOf(config, input.replica);
  if (access === null) return;
  const { kind } = access;
  const server = serverPrograms[kind];
  const ask = (
    name: string,
    claim: string,
    question: (api: ServerApi) => Promise<string | Warning>,
  ) =>
    check(name, claim, () =>
      question(new ServerApi(access)).catch((error: unknown) => unanswered(claim, error)),
    );
  const [from, to] = [input.source, input.target].map((uris) => families.familyOf(uris).name);
  let untested = null as string | null;
  const isSupported = await ask('server version', `the server can run on ${to}`, async (api) => {
    const release = await server.release(api);
    untested = untestedCaution(kind, release);
    if (to !== 'wal' || from === to) return releaseText(kind, release);
    const problem = walProblem(kind, release);
    if (problem !== null) throw new Obstacle(problem, 'stay on boltdb, which a compaction shrinks');
    const warning = walCaution(kind, release);
    if (warning === null) return releaseText(kind, release);
    return { warning, remedy: 'save a snapshot first, and finalize only after a long soak' };
  });
  if (!isSupported) return;
  if (untested !== null) {
    const caution = {
      warning: untested,
      remedy: 'rehearse on a test cluster of that version first',
    };
    await check('tested version', 'one that the tests migrate', async () => caution);
  }
  const keys = await unsealKeys(access);
  if (keys !== null) {
    const needs = `it stays sealed after its restart until ${keys.needed} of ${keys.existing} key holders have unsealed it`;
    await check(shownChecks.unsealing, 'nothing', async () => needs);
  }
  const expiry = await tokenExpiry(access);
  if (expiry !== null)
    await check('token lifetime', 'longer than the soak', async () =>
      typeof expiry === 'number' ? lifetimeOf(expiry, input) : expiry,
    );
  await judge(
    groupChecks({ config }, input, manner),
    addOverrides({ site }, input.policy.allow),
    check,
  );
  if (rollout === undefined) return;
  await ask('leadership transfer', 'the token may transfer the leadership', async (api) => {
    const release = await server.release(api);
    if (isAtLeast(release.version, programs[kind].transferSince)) {
      await server.mayTransfer(api);
      return 'it may';
    }
    if (rollout.stopLeader) return 'the leader is stopped instead';
    return {
      warning: `${releaseText(kind, release)} cannot transfer its leadership, so the rollout will wait until you restart the leader`,
      remedy: 'set "stopLeader: true" in the policy',
    };
  });
}

/** For the migration of all members before the soak, and a finalize or rollback after it. */
const besideSoakMs = 30 * 60_000;

function lifetimeOf(expiryMs: number, { policy }: MigrationInput): string | Warning {
  const soakMs = policy.soakSeconds * 1000;
  const expires = `the token expires at ${new Date(expiryMs).toISOString().replace(/\.\d+/, '')}`;
  if (expiryMs > Date.now() + soakMs + besideSoakMs) return expires;
  return {
    warning: `${expires}, which may be before the migration and its soak of ${durationText(soakMs)} have ended`,
    remedy: 'use a token that lasts longer, because a rollback needs it too',
  };
}
