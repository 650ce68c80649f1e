import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { afterEach, describe, expect, test, vi } from 'vitest';

import { watchToEnd, type WatchOptions } from '../../cli/watch/watch.ts';
import type { Watched } from '../../cli/watch/watched.ts';

const running: Watched = {
  run: 'running',
  outcome: null,
  needsOperator: false,
  awaitsComplete: false,
  news: ['copying'],
  hasReached: () => false,
};
const soaking: Watched = { ...running, hasReached: (state) => state === 'soak' };
const awaiting: Watched = { ...soaking, awaitsComplete: true };
const failed: Watched = { ...running, needsOperator: true };
const ended = (outcome: string): Watched => ({ ...running, run: 'completed', outcome });

const final: Watched = {
  ...ended('finalized'),
  hasReached: (state) => state === 'finalized',
};

afterEach(() => {
  process.exitCode = undefined;
  vi.restoreAllMocks();
});

/** The exit code, and what was printed. */
async function watched(reports: readonly Watched[], options: Partial<WatchOptions> = {}) {
  const printed: string[] = [];
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => printed.push(String(text)) > 0);
  const subject = {
    name: 'kv/n1',
    reports: async function* () {
      yield* reports;
      // One that runs on is watched on.
      if (reports.at(-1)?.run === 'running') await new Promise(() => {});
    },
    look: (report: Watched) => report,
    toText: ({ news }: Watched) => news.join('\n'),
  };
  const exitCode = await watchToEnd(subject, { output: 'text', ...options }).then(
    () => process.exitCode,
    (error: { readonly definition: { readonly exitCode: number } }) => error.definition.exitCode,
  );
  return { exitCode, text: printed.join('') };
}

describe('the exit code of a watch says how it ended', () => {
  test.each<readonly [string, readonly Watched[], Partial<WatchOptions>, number]>([
    ['finalized', [running, ended('finalized')], {}, 0],
    ['rolled back', [running, ended('rolled-back')], {}, 9],
    ['abandoned', [ended('abandoned')], {}, 10],
    ['taken over by another run', [ended('superseded')], {}, 10],
    ['a rollout that left something out', [ended('partly')], {}, 11],
    ['a run that failed', [{ ...running, run: 'failed' }], {}, 8],
    ['a run that was terminated', [{ ...running, run: 'terminated' }], {}, 8],
    ['it waits for somebody to mend something', [running, failed], {}, 8],
    ['nobody says what an ended run came to', [{ ...running, run: 'completed' }], {}, 7],
    ['the time is over', [running], { timeout: 1 }, 12],
    ['--until was reached', [running, soaking], { until: 'soak' }, 0],
    ['--until was reached as it ended', [final], { until: 'finalized' }, 0],
    ['it ended without coming to --until', [ended('finalized')], { until: 'paused' }, 13],
    ['it was rolled back before --until', [ended('rolled-back')], { until: 'soak' }, 9],
    ['a start that only "complete" can end', [running, awaiting], { sinceStart: true }, 0],
    ['a status goes on there', [awaiting], { timeout: 1 }, 12],
  ])('%s', async (_end, reports, options, exitCode) => {
    expect(await watched(reports, options)).toMatchObject({ exitCode });
  });
});

test('Ctrl-C ends the watching, and says that what was watched goes on', async () => {
  const watch = new URL('../../cli/watch/watch.js', import.meta.url).href;
  const code = `
    const { watchToEnd } = await import('${watch}');
    const seen = { run: 'running', news: ['copying'], hasReached: () => false };
    const reports = async function* () {
      yield seen;
      await new Promise(() => setInterval(() => {}, 1000));
    };
    const subject = { name: 'kv/n1', reports, look: () => seen, toText: () => '' };
    await watchToEnd(subject, { output: 'text' });
  `;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code]);
  const ended = once(child, 'close');
  let said = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (said += text));
  await once(child.stdout, 'data');
  child.kill('SIGINT');
  expect(await ended).toEqual([null, 'SIGINT']);
  expect(said).toBe('stopped watching; kv/n1 continues\n');
});

test('into a pipe only changes are printed, a line each, with their time', async () => {
  const news = (...lines: string[]): Watched => ({ ...running, news: lines });
  const reports = [
    news('phase copy'),
    news('phase copy', 'copy: 10 %'),
    news('phase copy', 'copy: 10 %'),
    { ...ended('finalized'), news: ['outcome finalized'] },
  ];
  const { text } = await watched(reports);
  const time = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
  const lines = ['phase copy', 'copy: 10 %', 'outcome finalized'];
  expect(text).toMatch(new RegExp(`^${lines.map((line) => `${time} kv/n1 ${line}\n`).join('')}$`));
});
