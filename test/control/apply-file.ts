/** Applies a fleet's file as the API does. */
import { Client, Connection } from '@temporalio/client';
import { stringify } from 'yaml';

import { placedProblems, readFleetFile } from '../../api/requests/read-fleet-file.ts';
import { carryOut, planApply, previewOf } from '../../client/apply/apply-file.ts';
import { type AskMachines } from '../../client/put-inventory.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { problemsText } from '../../schemas/parsing/yaml-file.ts';

/** This client connects only if a file has schedules. */
const unconnected = new Client({ connection: Connection.lazy() });

export const unasked: AskMachines = () => Promise.reject(new Error('no machine answers'));

export function cluster(name: string, env = 'prod', source = `local:///data/${name}`): object {
  return { [name]: { labels: { env }, members: { n1: { host: 'm1', source } } } };
}

export const inventoryOf = (...clusters: object[]) => ({
  version: 1,
  clusters: Object.assign({}, ...clusters),
});

interface Terms {
  readonly client?: Client;
  readonly prune?: boolean;
  readonly allowEmpty?: boolean;
  readonly dryRun?: boolean;
  readonly ask?: AskMachines;
  readonly isAlone?: () => Promise<boolean>;
}

/** @returns a line for each change and note */
export async function apply(
  store: ControlStore,
  file: object | string,
  terms: Terms = {},
): Promise<string[]> {
  const { prune = false, dryRun = false, ask = unasked, isAlone = async () => true } = terms;
  const { client = unconnected, allowEmpty = false } = terms;
  const text = typeof file === 'string' ? file : stringify(file, { aliasDuplicateObjects: false });
  const reading = readFleetFile(text);
  if (!reading.ok) throw new Error(problemsText(reading.problems));
  const plan = await planApply(
    { editor: { client, store, identity: 'ci' }, ask, prune, allowEmpty },
    reading.file,
  );
  if (plan.problems.length > 0) throw new Error(problemsText(placedProblems(text, plan.problems)));
  const { changes, notes } = await (dryRun
    ? previewOf(plan)
    : carryOut(plan, { file: 'f', role: 'admin', isAlone }));
  const lines = changes.map(({ action, kind, name, differences }) =>
    [action, kind, name, ...differences.map(({ field, to }) => `${field}=${to}`)].join(' ').trim(),
  );
  return [...lines, ...notes];
}
