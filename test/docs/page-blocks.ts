/** The fenced blocks of a page that a reader follows from top to bottom. */
import { mayBeMissing, toolchains, type Toolchain } from '../setup/toolchain.ts';

export interface ShellBlock {
  /** The heading above the block, without its number. */
  readonly section: string;
  readonly script: string;
}

/** Languages of blocks that show output, a file, or a program that test/package/ runs. */
const notCommands = ['text', 'json', 'yaml', 'ts'];

/**
 * CI runs these commands itself (.ci/run). A test must not, because they would replace
 * `node_modules` and `dist` while other tests run. test/e2e/demo.test.ts runs the command behind
 * `npm run demo`.
 */
const runByTheGate = ['npm ci && npm run build', 'npm run demo', 'npm run quickstart', 'npm test'];

/** This command needs servers with sshd, so test/e2e/machines/ runs it. */
const runOnMachines = /^quorumshift migrate .*--ssh /;

/** These commands need the running demo, so test/e2e/demo.test.ts runs them. */
export const runInDemo: RegExp =
  /^curl .*\$QUORUMSHIFT_API\/v1\/schedules\/weekly[^`]*|^.* status prod\n.* resume prod$/m;

const headingLine = /^#+ (?:\d+\. )?(?<heading>.*)/.source;
const marker = /^<!-- needs: (?<needs>\S+) -->\n+/.source;
const fenced = /^ *(?<fence>```+|~~~+)(?<language>.*)\n(?<script>[^]*?)^ *\k<fence>/.source;
const headingOrBlock = new RegExp(`${headingLine}|(?:${marker})?${fenced}`, 'gm');

/**
 * The blocks to run, in order. `<!-- needs: braft -->` above a block excludes it.
 * @param options.withMachines also returns the blocks that other tests run
 * @throws Error for a block that may hold commands and would not be run
 */
export function shellBlocks(
  page: string,
  { withMachines = false }: { readonly withMachines?: boolean } = {},
): ShellBlock[] {
  const blocks: ShellBlock[] = [];
  let section = '';
  for (const { groups = {} } of page.matchAll(headingOrBlock)) {
    const { heading, needs, language = '', script = '' } = groups;
    if (heading !== undefined) section = heading;
    else if (needs !== undefined) requireMissingInCi(needs);
    else if (language !== 'sh') requireNoCommands({ language, script });
    else if (withMachines || (!isRunByTheGate(script) && !runInDemo.test(script)))
      blocks.push({ section, script });
  }
  return blocks;
}

function requireMissingInCi(program: string): void {
  const isToolchain = (name: string): name is Toolchain => name in toolchains;
  if (isToolchain(program) && mayBeMissing(program)) return;
  throw new Error(`a block needs "${program}", which is not a program that CI lacks`);
}

function requireNoCommands({ language, script }: { language: string; script: string }): void {
  if (notCommands.includes(language) && !/^(\$|quorumshift|node|npm|curl) /m.test(script)) return;
  throw new Error(`this block would not be run, because it is not marked "sh":\n${script}`);
}

function isRunByTheGate(script: string): boolean {
  const commands = script.trim().split('\n');
  return commands.every(
    (line) => runOnMachines.test(line) || runByTheGate.includes(line.replace(/ +#.*/, '')),
  );
}
