/** The blocks of a guide, which offers choices and so is not run from top to bottom. */
import { readFileSync } from 'node:fs';

import { shellBlocks } from './page-blocks.ts';

/** The `sh` blocks below a heading, which is given without its number. */
export function scriptsIn(path: string, heading: string): string[] {
  const blocks = shellBlocks(readFileSync(path, 'utf8'), { withMachines: true });
  const scripts = blocks.filter(({ section }) => section === heading).map(({ script }) => script);
  if (scripts.length === 0) throw new Error(`${path} has no commands below "${heading}"`);
  return scripts;
}

export function commandsIn(path: string, heading: string): string[] {
  return scriptsIn(path, heading).flatMap((script) => script.trim().split('\n'));
}

/** The first block in that language, which the reader saves as a file. */
export function fileIn(path: string, language: 'yaml'): string {
  const block = new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\``, 'm');
  const [, text] = block.exec(readFileSync(path, 'utf8')) ?? [];
  if (text === undefined) throw new Error(`${path} has no ${language} block`);
  return text;
}
