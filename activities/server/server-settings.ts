/** Reads what a server was started with: its flags, its HCL or JSON files, and its unit. Pure. */

export type Setting = readonly [name: string, value: string];

const tokens =
  /(?:#|\/\/).*|\/\*[^]*?\*\/|<<-?(\w+)[^]*?\n\s*\1(?= *$)|"(?:[^"\\]|\\.)*"|[\w.+-]+|[=:{}[\]]/gm;

/**
 * The scalar settings by path, such as `listener/tcp/address`, in one list for each block that has
 * some. A block may be repeated.
 */
export function blocksOf(text: string): Setting[][] {
  return scan(text)
    .blocks.map(({ scalars }) => scalars.map(({ name, value }): Setting => [name, value]))
    .filter((settings) => settings.length > 0);
}

/** The path of every block, also of an empty one. */
export function blockPathsOf(text: string): string[] {
  return scan(text).blocks.map(({ path }) => path.join('/'));
}

export interface Block {
  readonly path: readonly string[];
  readonly isList: boolean;
  /** The offset after its bracket, and 0 for the file itself. */
  readonly start: number;
  /** Each with the offset of its value, inside any quotes. */
  readonly scalars: { readonly name: string; readonly value: string; readonly start: number }[];
}

/**
 * HCL and JSON have the same tokens, so one scanner reads both. `isWhole` says that the brackets
 * match and nothing was skipped. Unlike {@link faultyLine}, it accepts a template's bare words.
 */
export function scan(text: string): { blocks: Block[]; isWhole: boolean } {
  const top: Block = { path: [], isList: false, start: 0, scalars: [] };
  const [blocks, open] = [[top], [top]];
  let names: string[] = [];
  let isAssigned = false;
  for (const { 0: token, index } of text.matchAll(tokens)) {
    const block = open.at(-1) ?? top;
    const path = [...block.path, ...names];
    const value = token.replace(/^"([^]*)"$/, '$1');
    if (/^[#/]/.test(token)) continue;
    if (token === '=' || token === ':') isAssigned = true;
    else if (token === '}' || token === ']') open.pop();
    else if (token === '{' || token === '[') {
      const inner = { path, isList: token === '[', start: index + 1, scalars: [] };
      blocks.push(inner);
      open.push(inner);
      [names, isAssigned] = [[], false];
    } else if (isAssigned) {
      block.scalars.push({
        name: path.join('/'),
        value,
        start: value === token ? index : index + 1,
      });
      [names, isAssigned] = [[], false];
    } else if (!block.isList) names.push(value);
  }
  return { blocks, isWhole: open.at(-1) === top && !/[^\s,]/.test(text.replaceAll(tokens, '')) };
}

/** The line of the first mistake in the syntax; null if none is found. */
export function faultyLine(text: string): number | null {
  const closers: string[] = [];
  let awaits: 'key' | 'more' | 'value' = 'key';
  let end = 0;
  const lineAt = (index: number) => text.slice(0, index).split('\n').length;
  const isStray = (index?: number) => /[^\s,]/.test(text.slice(end, index));
  for (const { 0: token, index } of text.matchAll(tokens)) {
    if (isStray(index) || /^"[^$]*\n/.test(token)) return lineAt(index);
    end = index + token.length;
    if (/^[#/]/.test(token)) continue;
    if (token === '{' || token === '[') closers.push(token === '{' ? '}' : ']');
    else if (token === '}' || token === ']') {
      if (awaits !== 'key' || closers.pop() !== token) return lineAt(index);
    } else if (token === '=' || token === ':') {
      if (awaits !== 'more') return lineAt(index);
      awaits = 'value';
      continue;
    } else if (awaits !== 'value' && closers.at(-1) !== ']') {
      // Only a block has several names.
      if (awaits === 'more' && /^\s*=/.test(text.slice(end))) return lineAt(index);
      awaits = 'more';
      continue;
    } else if (!/^(["<\d.+-]|(true|false|null)$)/.test(token)) return lineAt(index);
    awaits = 'key';
  }
  return closers.length > 0 || awaits !== 'key' || isStray() ? lineAt(end) : null;
}

/** Go accepts `-name value`, `-name=value`, and both with two dashes. The names keep one dash. */
export function flagsOf(argv: readonly string[]): Setting[] {
  return argv.flatMap((word, i) => {
    const [, name, value = argv[i + 1] ?? ''] = /^-?(-[\w-]+)(?:=([^]*))?$/.exec(word) ?? [];
    return name === undefined ? [] : [[name, value] as const];
  });
}

/** The system's unit in /proc/PID/cgroup. A user's own units and containers have none. */
export function unitOf(cgroups: string): string | undefined {
  return /^\d+:(?:name=systemd)?:(?:\/[^/\n]+\.slice)*\/([^/\n]+)\.service$/m.exec(cgroups)?.[1];
}
