/** Reads what a server was started with: its flags, its HCL or JSON files, and its unit. Pure. */

export type Setting = readonly [name: string, value: string];

const tokens =
  /(?:#|\/\/).*|\/\*[^]*?\*\/|<<-?(\w+)[^]*?\n\s*\1\b|"(?:[^"\\]|\\.)*"|[\w.+-]+|[=:{}[\]]/g;

/**
 * The scalar settings by path, such as `listener/tcp/address`, in one list for each block that has
 * some. A block may be repeated.
 */
export function blocksOf(text: string): Setting[][] {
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
  return all.map(({ settings }) => settings).filter((settings) => settings.length > 0);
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
