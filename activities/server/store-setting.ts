/** Which log store a server's configuration selects, and the text that selects one. Pure. */
import { programs, type LogStore, type ProgramName } from '../../core/raft/programs.ts';
import type { ConfigFile } from './server-config.ts';
import { blockPathsOf, blocksOf } from './server-settings.ts';

/** What an operator gives to a tool that manages the configuration. */
export function settingText(program: ProgramName, store: LogStore): string {
  const { block, key, values, isOptional } = programs[program].setting;
  const line = `${key} = "${values[store]}"`;
  if (!isOptional) return `${line} in the block ${block[0]} "${block[1]}"`;
  return block.reduceRight((inner, name) => `${name} { ${inner} }`, line);
}

export function spellings(program: ProgramName, block: readonly string[]): string[] {
  const { formerWord = block[0] } = programs[program].setting;
  return [block.join('/'), [formerWord, ...block.slice(1)].join('/')];
}

export function filesWith(
  program: ProgramName,
  files: readonly ConfigFile[],
  block = programs[program].setting.block,
): ConfigFile[] {
  const wanted = spellings(program, block);
  return files.filter(({ text }) => blockPathsOf(text ?? '').some((path) => wanted.includes(path)));
}

/** @param usual the store of a server that lacks the setting */
export function selectedStore(
  program: ProgramName,
  files: readonly ConfigFile[],
  usual: LogStore = 'boltdb',
): LogStore {
  const { block, key, isMerged } = programs[program].setting;
  const names = spellings(program, [...block, key]);
  const [, value = ''] =
    filesWith(program, files)
      .slice(isMerged ? 0 : -1)
      .flatMap(({ text }) => blocksOf(text ?? '').flat())
      .findLast(([name]) => names.includes(name)) ?? [];
  return value === '' ? usual : storeOf(value);
}

export function storeOf(value: string): LogStore {
  return /^(wal|1|t|true)$/i.test(value) ? 'wal' : 'boltdb';
}
