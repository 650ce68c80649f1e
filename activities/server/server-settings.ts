/** Reads what a server was started with: its flags, its HCL or JSON files, and its unit. Pure. */

export type Setting = readonly [name: string, value: string];

const tokens =
  /(?:#|\/\/).*|\/\*[^]*?\*\/|<<-?(\w+)[^]*?\n\s*\1\b|"(?:[^"\\]|\\.)*"|[\w.+-]+|[=:{}[\]]/g;

/**
 * The scalar settings by path, such as `listener/tcp/address`, in one list for each block that has
 * some. A block may be repeated.
 */
export function blocksOf(text: string): Setting[][] {
  return parse(text)
    .map(({ settings }) => settings)
    .filter((settings) => settings.length > 0);
}

/** The path of every block, also of an empty one. */
export function blockPathsOf(text: string): string[] {
  return parse(text).map(({ path }) => path.join('/'));
}

function parse(text: string) {
  const top = { path: [] as string[], isList: false, settings: [] as Setting[] };
  const [all, open] = [[top], [top]];
  let names: string[] = [];
  let isAssigned = false;
  for (const [token] of text.matchAll(tokens)) {
    const block = open.at(-1) ?? top;
    const word = token.replace(/^"([^]*)"$/, '$1');
    if (/^[#/]/.test(token)) continue;
    if (token === '=' || token === ':') isAssigned = true;
    else if (token === '}' || token === ']') open.pop();
    else if (token === '{' || token === '[') {
      const inner = { path: [...block.path, ...names], isList: token === '[', settings: [] };
      all.push(inner);
      open.push(inner);
      [names, isAssigned] = [[], false];
    } else if (isAssigned) {
      block.settings.push([[...block.path, ...names].join('/'), word]);
      [names, isAssigned] = [[], false];
    } else if (!block.isList) names.push(word);
  }
  return all;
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
