/** Follows a confirmed migration until it has ended, or needs a decision that nobody gives. */
import { createInterface } from 'node:readline/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { hasCode } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import type { MemberRecord } from '../../remote/contract.ts';
import type { Decision, Driver, Standing } from './rollout-driver.ts';

const lookEveryMs = 1_000;

/** For this long after a request, a status may still show the failure that the request answers. */
const takenUpMs = 10_000;

/** A rollout and its members report apart, so a failure may show before its rollback. */
const stuckLooks = 3;

/** The machine is connected again, or the next status shows what has overtaken the request. */
const passing = [
  'migrate.unreachable',
  'control.unreachable',
  'rollout.illegal-action',
  'migration.illegal-action',
] as const;

export interface Followed {
  readonly driver: Driver;
  readonly records: () => Promise<MemberRecord[]>;
  readonly decision: Decision | null;
  /** Durably notes a rollback, which a later command must not undo. */
  readonly noteRollback: () => Promise<void>;
  readonly isContinued: boolean;
  readonly mayAsk: boolean;
  readonly say: Log;
}

/** @returns the chosen word, or the last one if the input ends */
export async function ask<Word extends string>(question: string, ...words: Word[]): Promise<Word> {
  const prompt = createInterface({ input: process.stdin, output: process.stderr, terminal: false });
  prompt.setPrompt(`${question} [${words.join('/')}] `);
  prompt.prompt();
  try {
    for await (const line of prompt) {
      const typed = line.trim().toLowerCase();
      const [word, other] = words.filter((one) => one.startsWith(typed));
      if (word !== undefined && other === undefined) return word;
      prompt.prompt();
    }
    return words.at(-1) as Word;
  } finally {
    prompt.close();
  }
}

export async function follow(given: Followed): Promise<Exclude<Standing['state'], 'working'>> {
  const { driver, records, say } = given;
  const beganMs = Date.now();
  const retried = new Set<string>();
  let { decision } = given;
  let patientUntilMs = decision === null ? 0 : beganMs + takenUpMs;
  let shown: readonly string[] = [];
  let lastLine = '';
  let timesStuck = 0;

  function show(news: readonly string[]): void {
    for (const line of news.filter((one) => !shown.includes(one) && one !== lastLine)) {
      say(line);
      lastLine = line;
    }
    if (news.length > 0) shown = news;
  }

  /** Each rescue is retried once, and so is a failure from before this command. */
  async function isRetried({ sinceMs }: Standing): Promise<boolean> {
    const before = retried.size;
    if (given.isContinued && (sinceMs ?? 0) < beganMs) retried.add('earlier');
    for (const { member, migrationId, isRescued } of await records())
      if (isRescued) retried.add(`${member} ${migrationId}`);
    return retried.size > before;
  }

  async function choose(standing: Standing) {
    if (standing.state === 'stuck' && (await isRetried(standing))) return 'resume';
    if (!given.mayAsk) return 'later';
    return standing.state === 'stuck'
      ? ask('The migration has stopped. What now?', 'resume', 'rollback', 'later')
      : ask('The soak has ended. Finalize cannot be undone.', 'finalize', 'rollback', 'later');
  }

  for (; ; await delay(lookEveryMs)) {
    try {
      const standing = await driver.advance(decision);
      const { state, news } = standing;
      timesStuck = state === 'stuck' ? timesStuck + 1 : 0;
      // A rollback ends before its last server is unsealed.
      const all = state === 'ended' || state === 'soaked' ? await records() : [];
      const sealed = all.filter(({ isSealed }) => isSealed);
      show([...news, ...sealed.map(({ member }) => `waiting: ${member} is sealed: unseal it`)]);
      if (state === 'working' || sealed.length > 0) continue;
      if (state === 'ended') return state;
      if (Date.now() < patientUntilMs || (state === 'stuck' && timesStuck < stuckLooks)) continue;
      const choice = await choose(standing);
      if (choice === 'later') return state;
      patientUntilMs = Date.now() + takenUpMs;
      timesStuck = 0;
      if (choice === 'resume' || choice === decision) {
        say('resuming');
        await driver.resume(decision);
      } else decision = choice;
      if (choice === 'rollback') await given.noteRollback();
    } catch (error) {
      if (!passing.some((code) => hasCode(error, code))) throw error;
      show([...new Set([...shown, `waiting: ${(error as Error).message}`])]);
    }
  }
}
