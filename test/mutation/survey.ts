/** Runs tests in the mutated copy without a mutant, and finds the branches that each one takes. */
import { readFileSync, writeFileSync, writeSync } from 'node:fs';
import { inspect } from 'node:util';

import type { Vitest } from 'vitest/node';

import { sourceOf } from '../setup/suites.ts';
import { modeFile, surveyFile } from './switch.ts';

export interface Passed {
  readonly id: string;
  readonly file: string;
  readonly title: string;
  readonly ms: number;
  /** Only the simulator's chosen runs measure it. */
  readonly cpuMs: number;
  /** Each by the key of the mutant that would leave it. */
  readonly branches: ReadonlySet<string>;
}

export function report(line: string): void {
  writeSync(3, `${line}\n`);
}

export async function survey(vitest: Vitest, files: readonly string[]): Promise<Passed[]> {
  writeFileSync(modeFile, 'survey');
  writeFileSync(surveyFile, '');
  const { testModules, unhandledErrors } = await vitest.start([...files]);
  for (const error of unhandledErrors) report(`Some tests may be missing: ${inspect(error)}`);
  const taken = branchesById();
  const passed = testModules.flatMap((module) => {
    const { moduleId: file, children } = module;
    for (const { name } of children.allTests('failed'))
      report(`Ignoring "${name}" of ${sourceOf(file)}, which fails without a mutant`);
    for (const { message } of module.errors()) report(`${sourceOf(file)} fails: ${message}`);
    return [...children.allTests('passed')].map((test) => ({
      id: test.id,
      file,
      title: test.name,
      ms: test.diagnostic()?.duration ?? 0,
      cpuMs: test.meta().cpuMs ?? 0,
      branches: new Set([test.id, module.id].flatMap((id) => taken.get(id) ?? [])),
    }));
  });
  if (passed.length === 0) throw new Error('No test passes in the copy. Run npm test first.');

  return passed;
}

/** By the id of a test, or of a file for the branches outside its tests. */
function branchesById(): Map<string, string[]> {
  const taken = new Map<string, string[]>();
  for (const line of readFileSync(surveyFile, 'utf8').split('\n')) {
    const [key = '', id = ''] = line.split(' ');
    if (!taken.has(id)) taken.set(id, []);
    taken.get(id)?.push(key);
  }
  return taken;
}
