/**
 * Adds up the time for which a server was sealed, or down although no migration had stopped it. It
 * is sampled whenever the operator's command reads the records, and kept for the next command.
 */
import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';

import { z } from 'zod';

import { isInTransition } from '../../core/phases.ts';
import { home, jobFile, type Condition, type MemberRecord } from '../contract.ts';

const outagesSchema = z.object({ sealedMs: z.number(), downMs: z.number() });

type Outages = z.infer<typeof outagesSchema>;

const fileOf = (member: string): string => `${home}/outages-${member}.json`;

const lastSamples = new Map<string, { readonly condition: Condition; readonly atMs: number }>();

export async function readOutages(member: string): Promise<Outages> {
  try {
    return outagesSchema.parse(JSON.parse(await readFile(fileOf(member), 'utf8')));
  } catch {
    return { sealedMs: 0, downMs: 0 };
  }
}

/** @returns the records with what only earlier samples show */
export function noteOutages(records: readonly MemberRecord[]): Promise<MemberRecord[]> {
  return Promise.all(records.map(noteSample));
}

async function noteSample(record: MemberRecord): Promise<MemberRecord> {
  const { member, phase, condition: now } = record;
  const atMs = Math.round(performance.now());
  const { condition: before, atMs: beforeMs } = lastSamples.get(member) ?? { condition: now, atMs };
  const passedMs = atMs - beforeMs;
  const isSame = before.kind === now.kind && before.hasLeader === now.hasLeader;
  const condition = {
    ...now,
    forMs: isSame ? before.forMs + passedMs : 0,
    voters: now.voters || before.voters,
  };
  lastSamples.set(member, { condition, atMs });
  const counts = (kind: Condition['kind']): number =>
    now.kind === kind && !isInTransition(phase) ? passedMs : 0;
  const outages = {
    sealedMs: record.sealedMs + counts('sealed'),
    downMs: record.downMs + counts('down'),
  };
  // A full disk must not hide the records.
  if (counts('sealed') + counts('down') > 0 && existsSync(jobFile))
    await keep(member, outages).catch(() => {});
  return { ...record, ...outages, condition };
}

async function keep(member: string, outages: Outages): Promise<void> {
  await writeFile(`${fileOf(member)}.new`, JSON.stringify(outages));
  await rename(`${fileOf(member)}.new`, fileOf(member));
}
