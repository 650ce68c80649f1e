/**
 * Every condition of the mutated copy passes through here, in tests and in the processes that they
 * start. The mutant `7:true` makes condition 7 always true. It can only affect a test in which that
 * condition is false at least once, so the first run notes those tests.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

/** Holds the key of a mutant, `none`, or `survey` for the first run. */
export const modeFile = new URL('mode', import.meta.url);
/** Each line has the key of a mutant, and the id of a test or a test file that it would affect. */
export const surveyFile = new URL('survey', import.meta.url);
/** Holds the id of the process that runs the current test file. */
export const workerFile = new URL('worker', import.meta.url);
export const testVariable = 'QUORUMSHIFT_MUTATION_TEST';

const mode = existsSync(modeFile) ? readFileSync(modeFile, 'utf8') : 'none';
const noted = new Set<string>();

export function $decide(id: number, value: unknown): unknown {
  const opposite = `${id}:${!value}`;
  if (mode !== 'survey') return mode === opposite ? !value : value;
  const line = `${opposite} ${process.env[testVariable]}\n`;
  if (!noted.has(line)) appendFileSync(surveyFile, line);
  noted.add(line);
  return value;
}

Object.assign(globalThis, { $decide });
