// npm test: sets a fresh machine up and runs tests. Without arguments it runs the quick suite, with
// `--gate` that of continuous integration, and with `--all` every file (test/setup/suites.ts).
// `--part=<name>` keeps to one part of test/setup/parts.json, and `--clauses` judges their results.
// `--all --continue` skips the files that have passed on this commit with the last seed.
// Other arguments go to vitest. Ends with "N passed, N failed" on a line of its own.
import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

import {
  build,
  install,
  launch,
  LauncherError,
  part,
  program,
  requireNode,
  root,
  run,
} from './prepare.mjs';

const gateTests = '--gate';
const everyTest = '--all';
const continueRun = '--continue';
const toContinue = `${everyTest}, no uncommitted change, no -t, and no QUORUMSHIFT_LONG=0`;
/** Writes the durations down for everybody. */
const commitDurations = '--keep-durations';

/** Short files share processes. The quick suite prints only progress, failures and a summary. */
const suiteOptions = {
  quick: ['--no-isolate', '--reporter=dot', '--silent=passed-only'],
  gate: ['--no-isolate'],
  all: [],
};

const onePart = '--part=';
const outcomesDirectory = join(root, '.cache', 'gate');
const outcomesFile = (name) => join(outcomesDirectory, `${name}.json`);

const given = process.argv.slice(2);
const chosenPart = given.find((argument) => argument.startsWith(onePart))?.slice(onePart.length);
const forVitest = given
  .filter((argument) => ![gateTests, everyTest, continueRun, commitDurations].includes(argument))
  .filter((argument) => !argument.startsWith(onePart))
  .map((argument) => (argument.endsWith('.test.ts') ? asCompiled(argument) : argument));
/** Single tests of a file say nothing of its duration. */
const areWholeFiles = !forVitest.some((argument) => /^(-t|--testNamePattern)\b/.test(argument));

/**
 * Returns the path of a test's compiled file. Tests run as compiled: `dist/test/x.test.js` for
 * `test/x.test.ts`.
 */
function asCompiled(source) {
  return join('dist', relative(root, resolve(source))).replace(/\.ts$/, '.js');
}

/** A module of test/setup/, once it is built. */
function setup(name) {
  return import(pathToFileURL(join(root, 'dist', 'test', 'setup', `${name}.js`)).href);
}

/**
 * Returns the name of the suite to run. Arguments for vitest choose among all files, unless
 * `--gate` is given too.
 */
function chosenSuite() {
  if (given.includes(everyTest)) return 'all';
  if (given.includes(gateTests)) return 'gate';
  return forVitest.length > 0 || process.env.QUORUMSHIFT_LONG === '1' ? 'all' : 'quick';
}

/** The files that do not belong to the suite. */
async function filesOutside(suite) {
  const { filesOf, partOf, parts } = await setup('suites');
  if (chosenPart !== undefined && !Object.hasOwn(parts(), chosenPart))
    throw new LauncherError(`${onePart} takes one of ${Object.keys(parts()).join(', ')}`);
  const inside = new Set(
    filesOf(suite).filter((file) => chosenPart === undefined || partOf(file) === chosenPart),
  );
  return filesOf('all').filter((file) => !inside.has(file));
}

/**
 * Sets the environment of `--all`, with its seed.
 * @returns the file for its results, or null if they would not stand for the commit
 */
async function prepareAll() {
  const { env } = process;
  env.QUORUMSHIFT_LONG ??= '1';
  env.QUORUMSHIFT_EXHAUSTIVE = '1';
  const { lastSeed, resultsOfSeed, runsOfCommit } = await setup('run/stored-runs');
  const runs = areWholeFiles && env.QUORUMSHIFT_LONG === '1' ? runsOfCommit(root, env) : null;
  const continued = runs !== null && given.includes(continueRun) ? lastSeed(runs) : undefined;
  env.QUORUMSHIFT_SEED ??= continued ?? String(randomInt(1_000_000));
  if (runs !== null) return resultsOfSeed(runs, env.QUORUMSHIFT_SEED);
  console.log(`This run cannot be continued. That needs ${toContinue}.`);
  return null;
}

/** Runs vitest, and returns its exit code and the results that it has added to `stored`. */
async function runTests(excluded, stored) {
  const { readResults } = await setup('run/run-results');
  const scratch = mkdtempSync(join(tmpdir(), 'quorumshift-test-'));
  const file = stored ?? join(scratch, 'results.jsonl');
  const env = { QUORUMSHIFT_INSTALL_TOOLCHAINS: '1', QUORUMSHIFT_TEST_RESULTS: file };
  try {
    const before = readResults(file).length;
    const exclude = excluded.map((path) => `--exclude=${asCompiled(join('test', path))}`);
    const mayBeDone = given.includes(continueRun) ? ['--passWithNoTests'] : [];
    const options = [...exclude, ...mayBeDone, ...suiteOptions[chosenSuite()], ...forVitest];
    const args = [program('vitest/vitest.mjs'), 'run', ...options];
    const code = await run(process.execPath, args, { env });
    return { code, results: readResults(file).slice(before) };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function storeDurations(ends) {
  const { committedDurations, keepDurations, ownDurations } = await setup('run/durations');
  const measured = ends.filter(({ hasPassed, cost }) => hasPassed && cost !== null);
  const costs = Object.fromEntries(measured.map(({ file, cost }) => [file, cost]));
  keepDurations(ownDurations, costs);
  if (given.includes(commitDurations)) keepDurations(committedDurations, costs);
}

/** Says how far `--all` is on this commit and seed. */
async function reportProgress(stored) {
  const { passedFiles, readResults } = await setup('run/run-results');
  const passed = passedFiles(readResults(stored)).length;
  const all = (await setup('suites')).filesOf('all').length;
  console.log(`${passed} of ${all} files have passed on this commit with this seed (${stored})`);
  if (passed < all) console.log(`Run the others: npm test -- ${everyTest} ${continueRun}`);
}

/**
 * Prints each clause and kind that the outcomes leave unproven.
 * @returns the number of clauses and kinds of which no test has passed
 */
async function reportUnproven(outcomes) {
  const subjects = (await setup('proven')).unproven(outcomes);
  for (const subject of subjects) console.log(`failed: no test of ${subject} has passed`);
  return subjects.length;
}

/**
 * Checks that every clause has a test that passed, and returns the exit code. No single part proves
 * every clause, so this judges the last results of all.
 */
async function checkClauses() {
  const names = Object.keys((await setup('suites')).parts());
  const absent = names.filter((name) => !existsSync(outcomesFile(name)));
  if (absent.length > 0) throw new LauncherError(`run these parts first: ${absent.join(', ')}`);
  const outcomes = names.flatMap((name) => JSON.parse(readFileSync(outcomesFile(name), 'utf8')));
  if ((await reportUnproven(outcomes)) > 0) return 1;
  console.log('Every clause has a test that passed.');
  return 0;
}

await launch(async () => {
  process.chdir(root);
  requireNode();
  await install();
  await build();
  if (given.includes('--clauses')) return checkClauses();
  const stored = given.includes(everyTest) ? await prepareAll() : null;
  if (given.includes(continueRun) && stored === null)
    throw new LauncherError(`${continueRun} needs ${toContinue}.`);
  const { seed } = await setup('sampling');
  console.log(`QUORUMSHIFT_SEED=${seed}`);
  const { endsIn, failuresIn, passedFiles, readResults } = await setup('run/run-results');
  const earlier = given.includes(continueRun) ? readResults(stored) : [];
  const done = passedFiles(earlier);
  const excluded = await filesOutside(chosenSuite());
  const notToRun = [...excluded, ...done.map(({ file }) => file)];
  const { code, results } = await part('tests', () => runTests(notToRun, stored));
  const ends = [...done, ...endsIn(results)];
  const outcomes = ends.flatMap((end) => end.outcomes);
  if (areWholeFiles) {
    await storeDurations(ends);
    for (const { skipped } of ends) if (skipped !== null) console.log(`skipped: ${skipped}`);
  }
  const isGate = chosenSuite() === 'gate' && forVitest.length === 0;
  const isWholeGate = isGate && chosenPart === undefined;
  if (isGate && !isWholeGate) {
    mkdirSync(outcomesDirectory, { recursive: true });
    writeFileSync(outcomesFile(chosenPart), JSON.stringify(outcomes));
  }
  if (isWholeGate) {
    const { onlyAll } = await setup('outside-gate');
    for (const [file, why] of Object.entries(onlyAll)) console.log(`not run: ${file} (${why})`);
  }
  if (excluded.length > 0 && chosenPart === undefined) {
    console.log(`${excluded.length} long files are not in this suite: npm test -- ${everyTest}`);
  }
  if (stored !== null) await reportProgress(stored);
  for (const failure of failuresIn(earlier)) console.log(`failed earlier: ${failure}`);
  const failures = failuresIn(results);
  for (const failure of failures) console.log(`failed: ${failure}`);
  const unproven = isWholeGate ? await reportUnproven(outcomes) : 0;
  if (code !== 0) console.log(`Repeat the random choices with QUORUMSHIFT_SEED=${seed}`);
  const passed = outcomes.filter(({ hasPassed }) => hasPassed).length;
  // A run that broke before its end counts as one failure.
  const failed = Math.max(failures.length, code === 0 ? 0 : 1);
  console.log(`${passed} passed, ${failed + unproven} failed`);
  return unproven > 0 ? 1 : code;
});
