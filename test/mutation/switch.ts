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
const testVariable = 'QUORUMSHIFT_MUTATION_TEST';

const mode = existsSync(modeFile) ? readFileSync(modeFile, 'utf8') : 'none';
const [mutatedId, mutatedTo] = [Number.parseInt(mode, 10), mode.endsWith('true')];
/** The branches that the running test has taken: twice the condition's id, and its value. */
const noted = new Set<number>();

/** Also for the processes that the test starts. */
export function nameTest({ id }: { readonly id: string }): void {
  process.env[testVariable] = id;
  noted.clear();
}

export function $decide(id: number, value: unknown): unknown {
  if (mode !== 'survey') return id === mutatedId && mutatedTo === !value ? mutatedTo : value;
  const branch = 2 * id + Number(!value);
  if (noted.has(branch)) return value;
  noted.add(branch);
  appendFileSync(surveyFile, `${id}:${!value} ${process.env[testVariable]}\n`);
  return value;
}

Object.assign(globalThis, { $decide });
