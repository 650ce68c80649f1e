/** `quorumshift freeze create|list|lift`: through the API, or on this machine's control store. */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { CreatedFreeze, CreateFreeze, Freezes } from '../../client/freezes/freezes.ts';
import { fail } from '../../core/errors.ts';
import {
  freezeText,
  isStanding,
  liftCommand,
  momentText,
  scopeText,
} from '../../core/migration/freezes.ts';
import { createdFreezeTexts } from '../../core/view/freeze-view.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import { oneLine, print, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';
import { untilFrozen } from '../watch/until-frozen.ts';

interface FreezeOptions extends ConnectionOptions {
  readonly output: OutputFormat;
}

interface CreateOptions extends FreezeOptions, Omit<CreateFreeze, 'labels' | 'cluster'> {
  readonly cluster?: readonly string[];
  readonly all?: boolean;
  readonly wait?: boolean;
  readonly label?: readonly string[];
}

/** The freeze must not wait long for a Temporal that is down. */
const connectWithinMs = 2_000;

const createdAtOnce = 4;

export async function create(options: CreateOptions): Promise<void> {
  const { all, cluster, label, name, reason, from, until, timeZone } = options;
  if (name !== undefined && new Set(cluster).size > 1)
    throw fail('usage.invalid', { reason: '--name names one freeze, so give it one --cluster' });
  if (all !== true && cluster === undefined && label === undefined)
    throw fail('usage.invalid', { reason: 'say what to freeze with --all, --cluster or --label' });
  const { parseLabels } = await import('../../control/rollouts/rollout-input.ts');
  const request = {
    reason,
    ...(name !== undefined && { name }),
    ...(label !== undefined && { labels: parseLabels(label) }),
    ...(from !== undefined && { from }),
    ...(until !== undefined && { until }),
    ...(timeZone !== undefined && { timeZone }),
  };
  const client = byApi(options) === null ? await temporalIfUp(options) : undefined;
  try {
    const freezes = await freezesOf(options, client);
    const scopes =
      cluster === undefined ? [{}] : [...new Set(cluster)].map((one) => ({ cluster: one }));
    // A misspelled name must not keep the other clusters unfrozen, or delay their freezes.
    const results = await pLimit(createdAtOnce).map(scopes, (scope) =>
      freezes.create({ ...request, ...scope }).catch((error: unknown) => ({ error })),
    );
    const created = results.flatMap((one) => ('error' in one ? [] : one));
    for (const one of created)
      print(options.output, { t: 'freeze', ...one }, () => createdText(one));
    for (const result of results) if ('error' in result) throw result.error;
    const waitMs = Math.max(...created.map((one) => one.waitMs));
    await untilFrozen(freezes, { ids: created.map(({ freeze }) => freeze.id), waitMs }, options);
  } finally {
    await client?.connection.close();
  }
}

function createdText(created: CreatedFreeze): string {
  return [
    oneLine(freezeText(created.freeze)),
    ...createdFreezeTexts(created).map((text) => `note     ${text}`),
    ...created.warnings.map((text) => `warning  ${text}`),
    `to lift  ${liftCommand(created.freeze)}`,
  ].join('\n');
}

export async function list(options: FreezeOptions): Promise<void> {
  const freezes = await (await freezesOf(options)).list();
  const rows = freezes.map((one) => [
    one.name === undefined ? one.id : `${one.id} (${one.name})`,
    isStanding(one, Date.now()) ? 'standing' : 'coming',
    oneLine(scopeText(one)),
    momentText(one.fromMs ?? one.createdMs),
    one.untilMs === null ? 'no end' : momentText(one.untilMs),
    oneLine(one.by),
    oneLine(one.reason),
  ]);
  print(options.output, { t: 'freezes', freezes }, () =>
    rows.length === 0
      ? 'no freezes'
      : textTable([['id', 'state', 'covers', 'from', 'until', 'by', 'reason'], ...rows]),
  );
}

export async function lift(
  id: string,
  options: FreezeOptions & { readonly reason?: string },
): Promise<void> {
  const lifted = await (await freezesOf(options)).lift(id, { reason: options.reason });
  print(options.output, { t: 'lifted', ...lifted }, () =>
    lifted.fresh
      ? `lifted: ${oneLine(freezeText(lifted.freeze))}\nThe runs that wait for it continue within five minutes, unless another freeze covers them.`
      : `changed nothing, because freeze ${id} was lifted or has ended already`,
  );
}

async function freezesOf(options: FreezeOptions, client?: Client): Promise<Freezes> {
  const plane = byApi(options);
  if (plane !== null) return plane.freezes;
  const [{ FreezeClient }, { storeLocationOf }] = await Promise.all([
    import('../../client/freezes/freeze-client.ts'),
    import('../options/control-store-options.ts'),
  ]);
  return new FreezeClient({ store: await storeLocationOf(options), client, identity: identity() });
}

async function temporalIfUp(options: FreezeOptions): Promise<Client | undefined> {
  const [{ targetOf }, { requireListening }, { connectClient }] = await Promise.all([
    import('../options/temporal-address.ts'),
    import('../../worker/temporal/require-listening.ts'),
    import('../../worker/temporal/temporal-connection.ts'),
  ]);
  try {
    const target = targetOf(options);
    await requireListening(target.address);
    return await connectClient(target, connectWithinMs);
  } catch {
    return undefined;
  }
}
