// npm test: sets a fresh machine up and runs tests. Without arguments it runs the quick suite, with
// `--gate` that of continuous integration, and with `--all` every file (test/setup/long-files.ts).
// `--part=<name>` keeps to one part of test/setup/parts.json, and `--clauses` judges their results.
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
/** Writes the durations down for everybody. */
const commitDurations = '--keep-durations';

const onePart = '--part=';
const outcomesDirectory = join(root, '.cache', 'gate');
const outcomesFile = (name) => join(outcomesDirectory, `${name}.json`);

const given = process.argv.slice(2);
const chosenPart = given.find((argument) => argument.startsWith(onePart))?.slice(onePart.length);
const forVitest = given
  .filter((argument) => ![gateTests, everyTest, commitDurations].includes(argument))
  .filter((argument) => !argument.startsWith(onePart))
  .map((argument) => (argument.endsWith('.test.ts') ? asCompiled(argument) : argument));
/** Single tests of a file say nothing of its duration. */
const areWholeFiles = !forVitest.some((argument) => /^(-t|--testNamePattern)\b/.test(argument));

/** Tests run as compiled: `dist/test/x.test.js` for `test/x.test.ts`. */
function asCompiled(source) {
  return join('dist', relative(root, resolve(source))).replace(/\.ts$/, '.js');
}

/** A module of test/setup/, once it is built. */
function setup(name) {
  return import(pathToFileURL(join(root, 'dist', 'test', 'setup', `${name}.js`)).href);
}

/** Arguments for vitest choose among all files, unless `--gate` is given too. */
function chosenSuite() {
  if (given.includes(everyTest)) return 'all';
  if (given.includes(gateTests)) return 'gate';
  return forVitest.length > 0 || process.env.QUORUMSHIFT_LONG === '1' ? 'all' : 'quick';
}

/** Compiled paths of the files that do not belong to the suite. */
async function filesOutside(suite) {
  const { filesOf, partOf, parts } = await setup('suites');
  if (chosenPart !== undefined && !Object.hasOwn(parts(), chosenPart))
    throw new LauncherError(`${onePart} takes one of ${Object.keys(parts()).join(', ')}`);
  const inside = new Set(
    filesOf(suite).filter((file) => chosenPart === undefined || partOf(file) === chosenPart),
  );
  const outside = filesOf('all').filter((file) => !inside.has(file));
  return outside.map((file) => asCompiled(join('test', file)));
}

/** Runs vitest; a run that broke before its end counts as one failure. */
async function runTests(excluded, wanted) {
  const scratch = mkdtempSync(join(tmpdir(), 'quorumshift-test-'));
  const summary = join(scratch, 'summary.json');
  const env = { QUORUMSHIFT_INSTALL_TOOLCHAINS: '1', QUORUMSHIFT_TEST_SUMMARY: summary };
  try {
    const exclude = excluded.map((path) => `--exclude=${path}`);
    const args = [program('vitest/vitest.mjs'), 'run', ...exclude, ...wanted];
    const code = await run(process.execPath, args, { env });
    try {
      return { code, ...JSON.parse(readFileSync(summary, 'utf8')) };
    } catch {
      const nothing = { passed: 0, failures: [], skipped: [], outcomes: [], seconds: {} };
      return { code: code === 0 ? 1 : code, failed: 1, ...nothing };
    }
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** @returns the number of clauses and kinds of which no test has passed */
async function reportUnproven(outcomes) {
  const subjects = (await setup('proven')).unproven(outcomes);
  for (const subject of subjects) console.log(`failed: no test of ${subject} has passed`);
  return subjects.length;
}

/** No single part proves every clause, so this judges the last results of all. */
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
  if (given.includes(everyTest)) {
    process.env.QUORUMSHIFT_LONG ??= '1';
    process.env.QUORUMSHIFT_EXHAUSTIVE = '1';
    process.env.QUORUMSHIFT_SEED ??= String(randomInt(1_000_000));
  }
  const { seed } = await setup('sampling');
  console.log(`QUORUMSHIFT_SEED=${seed}`);
  const excluded = await filesOutside(chosenSuite());
  const result = await part('tests', () => runTests(excluded, forVitest));
  const { code, passed, failed, failures, skipped, seconds } = result;
  const durations = await setup('durations');
  if (areWholeFiles) durations.keepDurations(durations.ownDurations, seconds);
  if (given.includes(commitDurations)) {
    durations.keepDurations(durations.committedDurations, seconds);
  }
  if (areWholeFiles) for (const tests of skipped) console.log(`skipped: ${tests}`);
  const isGate = chosenSuite() === 'gate' && forVitest.length === 0;
  const isWholeGate = isGate && chosenPart === undefined;
  if (isGate && !isWholeGate) {
    mkdirSync(outcomesDirectory, { recursive: true });
    writeFileSync(outcomesFile(chosenPart), JSON.stringify(result.outcomes));
  }
  if (isWholeGate) {
    const { onlyAll } = await setup('long-files');
    for (const [file, why] of Object.entries(onlyAll)) console.log(`not run: ${file} (${why})`);
  }
  if (excluded.length > 0 && chosenPart === undefined) {
    console.log(`${excluded.length} long files are not in this suite: npm test -- ${everyTest}`);
  }
  for (const failure of failures) console.log(`failed: ${failure}`);
  const unproven = isWholeGate ? await reportUnproven(result.outcomes) : 0;
  if (code !== 0) console.log(`Repeat the random choices with QUORUMSHIFT_SEED=${seed}`);
  console.log(`${passed} passed, ${failed + unproven} failed`);
  return unproven > 0 ? 1 : code;
});
