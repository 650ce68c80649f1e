/** Selects a log store in the text of an HCL or JSON file, and changes no other byte. Pure. */
import { scan, type Block } from '../activities/server/server-settings.ts';
import { spellings } from '../activities/server/store-setting.ts';
import { programs, type LogStore, type ProgramName } from '../core/raft/programs.ts';

export interface EditableSetting {
  /** Undefined if the file does not set it. */
  readonly value: string | undefined;
  /** @param own the operator's value for that store, which is used instead of ours */
  textWith(store: LogStore, own?: string): string;
}

/** `absent` means that the text lacks the block, and has no place for one. */
export function settingIn(
  program: ProgramName,
  text: string,
): EditableSetting | 'absent' | 'invalid' {
  const { block: path, key, values, isOptional } = programs[program].setting;
  const { blocks, isWhole } = scan(text);
  const named = (names: readonly string[]): Block[] =>
    blocks.filter((one) => !one.isList && spellings(program, names).includes(one.path.join('/')));
  const [block, second] = named(path);
  const [scalar, repeated] = block?.scalars.filter(({ name }) => name.endsWith(`/${key}`)) ?? [];
  if (!isWhole || (second ?? repeated) !== undefined) return 'invalid';

  const isJson = /^\s*\{/.test(text);
  const line = isJson ? `"${key}": "${values.wal}"` : `${key} = "${values.wal}"`;
  const whole = isJson ? `"${path.at(-1)}": { ${line} }` : `${path.at(-1)} { ${line} }`;
  const parent = isOptional ? named(path.slice(0, -1)).at(-1) : undefined;
  const additions = [
    ...(parent ? [firstItem(text, { start: parent.start, item: whole, isJson })] : []),
    ...(block ? [firstItem(text, { start: block.start, item: line, isJson })] : []),
  ];
  const innermost = additions.at(-1);
  if (innermost === undefined) return 'absent';
  const spliced = (start: number, before: string, after: string): string =>
    text.slice(0, start) + after + text.slice(start + before.length);
  return {
    value: scalar?.value,
    textWith(store, own) {
      if (scalar === undefined)
        return store === 'wal' ? spliced(innermost.start, '', innermost.item) : text;
      const added = additions.find(({ start, item }) => text.startsWith(item, start));
      return store === 'boltdb' && own === undefined && added !== undefined
        ? spliced(added.start, added.item, '')
        : spliced(scalar.start, scalar.value, own ?? values[store]);
    },
  };
}

interface Addition {
  readonly start: number;
  readonly item: string;
}

/** How an item is added at the beginning of a block, by which a rollback also recognizes it. */
function firstItem(
  text: string,
  { start, item, isJson }: Addition & { readonly isJson: boolean },
): Addition {
  if (start === 0) return { start, item: `${item}\n` };
  const rest = text.slice(start);
  const lineEnd = isJson ? null : /^[ \t\r]*((#|\/\/)[^\n]*)?\n/.exec(rest);
  if (lineEnd !== null) return { start: start + lineEnd[0].length, item: `  ${item}\n` };
  const isAlone = /^\s*\}/.test(rest.startsWith(item) ? rest.slice(item.length) : rest);
  return { start, item: isAlone ? item : `${item}, ` };
}
