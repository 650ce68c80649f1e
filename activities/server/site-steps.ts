/**
 * What the rules of a site add to the steps (SITE-1, SITE-2, SITE-6, SITE-7). The journal names the
 * dependent units before the stop, so that any later agent, and `recover`, starts them again.
 */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import {
  addOverrides,
  isAllowed,
  warningTerms,
  type SiteTerms,
  type WithSiteTerms,
} from '../../core/migration/overrides.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import type { Migration } from '../../storage/binding/migration/copies.ts';
import { resultsOf, wasCutOver } from '../../storage/binding/migration/migration-history.ts';
import { recoveredBy } from '../../storage/binding/migration/operator-recovery.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import type { AgentContext } from '../agent-context.ts';
import type { Finding } from '../contract.ts';
import { gatherFindings } from '../preflight/findings.ts';
import { affected, checkSite, groupChecks, judge, settingCheck } from '../preflight/site-checks.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import type { Site } from './site.ts';

const stopEvent = 'stop-dependents';
const startEvent = 'start-dependents';

/** The longest text that is shown. It is far below the size limits of a record and of a failure. */
const shownCharacters = 900;

/**
 * Checks that the node's site and group allow a stop. It runs before the first stop begins.
 * @throws `site.refused`
 */
export async function requireStoppable(
  context: AgentContext,
  { input }: Migration,
  request: WithSiteTerms,
): Promise<void> {
  if (addOverrides(request).warnsOnly) return;
  refuse('stop', input, await objections(context, { input, site: addOverrides(request) }));
}

/**
 * Checks that the server's setting has not been reverted. It runs before finalize begins.
 * @throws `site.refused`
 */
export async function requireSettingKept(
  context: AgentContext,
  migration: Migration,
  request: WithSiteTerms,
): Promise<void> {
  const found = await revertedSetting(context, migration, request);
  if (found !== undefined) refuse('finalize', migration.input, [found]);
}

/**
 * Returns the finding that the server's setting has been reverted, if there is one. The finding has
 * passed if it does not block finalize.
 */
export async function revertedSetting(
  context: AgentContext,
  migration: Migration,
  request: WithSiteTerms,
): Promise<Finding | undefined> {
  const { input, mode } = migration;
  const hasSetting = [input.source, input.target].some(
    (uris) => context.families.familyOf(uris).name === 'wal',
  );
  const site = hasSetting && mode === 'stopped' ? await siteOf(context, input, 'target') : null;
  if (site === null) return undefined;
  const { findings, check } = gatherFindings();
  await judge([settingCheck(site)], termsAfterStop(migration, request), check);
  return findings.find(({ override }) => override !== undefined);
}

/**
 * Returns the terms for site checks after the stop, which only warn unless the stop checked the
 * site. The record shows which release began the migration, even to a replacement workflow.
 */
function termsAfterStop(migration: Migration, request: WithSiteTerms): SiteTerms {
  const { allow } = addOverrides(request, migration.input.policy.allow);
  const isStrict = resultsOf(migration, 'stop').some(({ info }) => info.siteChecked);
  return isStrict ? { allow } : warningTerms;
}

/**
 * Runs the site and group checks, and returns their refusals, even if overridden. Returns no
 * refusals for a node that is down, perhaps after an earlier attempt, because a refusal would leave
 * the node down.
 */
async function objections(
  context: AgentContext,
  asked: Parameters<typeof checkSite>[1],
): Promise<Finding[]> {
  const { findings, check } = gatherFindings();
  const site = await checkSite(context, asked, check);
  if (site?.isRunning !== true) return [];
  const terms = addOverrides(asked, asked.input.policy.allow);
  await judge(groupChecks(context, asked.input, site.stopManner), terms, check);
  return findings.filter(({ ok, override }) => !ok || override !== undefined);
}

function refuse(
  action: string,
  { replica }: Migration['input'],
  findings: readonly Finding[],
): void {
  const failed = findings.filter(({ ok }) => !ok);
  if (failed.length === 0) return;
  const summary = failed.map(({ measured, remedy }) => `${measured} (${remedy})`).join('; ');
  throw fail('site.refused', {
    action,
    replica: replicaText(replica),
    summary: summary.slice(0, shownCharacters),
  });
}

/**
 * Finds the node's site. It returns null if there is none or the lookup fails, because a site that
 * cannot be read must not keep a node from coming back.
 */
async function siteOf(
  context: AgentContext,
  input: Migration['input'],
  side: 'source' | 'target',
): Promise<Site | null> {
  const found = context.sites?.find({ replica: input.replica, uris: input[side] });
  return (await found?.catch(() => null)) ?? null;
}

/**
 * Wraps the stop of a node that may be serving, so that its dependent units are first written to
 * the journal. If the site checks are not strict for this stop, their objections become warnings.
 */
export function notingDependents(stop: StepBody): StepBody {
  return async (step) => {
    const { context, guard, request, phase } = step;
    const { input, claim } = guard.migration;
    const side = phase === 'stop' ? 'source' : 'target';
    const site = await siteOf(context, input, side);
    if (site === null) return stop(step);
    const isStrict = phase === 'stop' && !addOverrides(request).warnsOnly;
    const found =
      isStrict || !site.isRunning ? [] : await objections(context, { input, uris: input[side] });
    const warnings = found.map(({ measured }) => measured);
    const dependents = await site.dependents().catch((error: unknown) => {
      if (isStrict) throw error;
      warnings.push(`the dependent units are unknown: ${messageOf(error)}`);
    });
    const units = affected(dependents ?? [])
      .map(({ name }) => name)
      .join(' ');
    if (units !== '') await guard.note({}, { event: stopEvent, by: claim, details: { units } });
    const ending = warned(step, await stop(step), warnings);
    const checked = isStrict && ({ siteChecked: true } satisfies StepFacts['stop']);
    return { ...ending, info: { ...ending.info, ...checked } };
  };
}

/**
 * Wraps a step so that it then starts the dependent units that stopped with the node. The units are
 * started with the node, as by `systemctl restart`, and again after its probe, in case they gave up
 * before the node served. Only a migration that goes forward waits for them.
 * @throws `site.dependent-down`
 */
export function thenDependents(hook: 'start' | 'probe', body: StepBody): StepBody {
  return async (step) => {
    const { context, guard, request } = step;
    const { input, claim, rollback, mode } = guard.migration;
    if (context.sites === undefined || mode === 'live') return body(step);
    const ending = await body(step).catch(async (error: unknown) => {
      const site = hasCode(error, 'hook.failed') ? await siteOf(context, input, 'target') : null;
      // The hook's own error is the one that the operator needs.
      await site?.afterFailure(hook).catch(() => {});
      throw error;
    });
    const units = await stoppedUnits(step);
    if (units.length === 0) return ending;
    const waits = hook === 'probe' && rollback === null && recoveredBy(claim) === null;
    // Starting a dependent unit starts the node too, which a late attempt must not do (OPS-5).
    await guard.effect(async () => {});
    const down = (await context.sites.startUnits(units, { waits })).join(', ');
    if (hook === 'start') return ending;
    if (
      down !== '' &&
      waits &&
      !isAllowed(termsAfterStop(guard.migration, request), 'unstartable-units')
    ) {
      throw fail('site.dependent-down', { replica: replicaText(input.replica), units: down });
    }
    await guard.note({}, { event: startEvent, by: claim, details: { units: units.join(' ') } });
    return warned(
      step,
      ending,
      down === '' ? [] : [`${down} stopped with the server, and did not start again`],
    );
  };
}

async function stoppedUnits({ store, guard }: Step): Promise<string[]> {
  const units = new Set<string>();
  for (const line of await readJournal(store.files, store.directory.journal)) {
    if (line['migration'] !== guard.migration.id) continue;
    if (line['event'] === startEvent) units.clear();
    if (line['event'] === stopEvent)
      for (const name of String(line['units']).split(' ')) units.add(name);
  }
  return [...units];
}

/**
 * Wraps a rollback's `repoint` step so that a failed hook is only a warning if the node would start
 * on the source or not at all. A failed step leaves the fence in place, so the step fails only if
 * the hook is needed.
 */
export function unlessNeedless(repoint: StepBody): StepBody {
  return (step) =>
    repoint(step).catch(async (error: unknown) => {
      if (!hasCode(error, 'hook.failed') || !(await startsOnSource(step))) throw error;
      const warning = `the node returns to its source, but check its configuration: ${error.message}`;
      return warned(step, { outcome: 'done', info: { hook: 'repoint' } }, [warning]);
    });
}

/** Whether the node, as it is configured now, would start on the source or not at all. */
async function startsOnSource({ context, guard: { migration }, phase }: Step): Promise<boolean> {
  if (phase !== 'repoint-back' && migration.direction !== 'back') return false;
  if (!wasCutOver(migration)) return true;
  const { input } = migration;
  const selected = (await (await siteOf(context, input, 'source'))?.editedStore()) ?? null;
  if (selected === null || !isInPlace(migration)) return false;
  // A server that finds a `raft.db` uses it or exits, whatever its setting.
  if ([selected, 'boltdb'].includes(context.families.familyOf(input.source).name)) return true;
  return selected === 'no file' && resultsOf(migration, 'repoint').length === 0;
}

function warned(
  { context, request }: Step,
  ending: StepEnding,
  warnings: readonly string[],
): StepEnding {
  if (warnings.length === 0) return ending;
  const warning = warnings.join('; ').slice(0, shownCharacters);
  context.log(`${replicaText(request.replica)}: ${warning}`, {}, 'warn');
  return { ...ending, info: { ...ending.info, ...({ warning } satisfies StepFacts['stop']) } };
}
