/** Files of variables: the installed one, which systemd reads, and those that operators give. */

const assigned = /"((?:[^"\\]|\\[^])*)".*|'([^']*)'.*|((?:\\\n|.)*)/.source;
const assignment = new RegExp(
  String.raw`^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:${assigned})\r?\n?`,
  'gm',
);

/** By the rules of `EnvironmentFile` in systemd.exec(5). */
export function variablesIn(text: string): Record<string, string> {
  return Object.fromEntries(
    [...text.matchAll(assignment)].map(([, name = '', quoted, literal, plain = '']) => [
      name,
      quoted?.replaceAll(/\\(?:\n|(["\\`$]))/g, '$1') ??
        literal ??
        plain.trim().replaceAll(/\\(?:\n|(.))/g, '$1'),
    ]),
  );
}

export interface GivenVariable {
  readonly name: string;
  readonly value: string;
  readonly line: number;
}

/** In double quotes, in single quotes, or plain, and then perhaps a comment. */
const givenValue =
  /^(?:[ \t]*"((?:[^"\\`$]|\\["\\`$])*)"|[ \t]*'([^']*)'|([^\n]*?))(?:[ \t]+#.*|[ \t]*)(?:\n|$)/;

/**
 * Shells, systemd and dotenv disagree about much, so whatever could have two meanings is refused.
 * @throws Error with the number of the line, and none of its text
 */
export function givenVariables(given: string): GivenVariable[] {
  const text = given.replaceAll(/\r\n?/g, '\n');
  const variables: GivenVariable[] = [];
  for (let rest = text; (rest = rest.replace(/^(\s+|#.*)*/, '')) !== '';) {
    const line = text.slice(0, -rest.length).split('\n').length;
    const [head = '', name] = /^(?:(?:export|declare +-x)[ \t]+)?(\w+)[ \t]*=/.exec(rest) ?? [];
    if (name === undefined) throw new Error(`line ${line} is not NAME=value`);
    const [tail = '', quoted, literal, plain = ''] = givenValue.exec(rest.slice(head.length)) ?? [];
    if (/["'`$\\;<>|“”‘’]|^~|\s(\w+=[^=]|&)/.test(plain.trim()))
      throw new Error(
        `line ${line} has quotes, "$", a backslash or other syntax of a shell, which is not evaluated; write the value itself in single quotes`,
      );
    variables.push({
      name,
      value: quoted?.replaceAll(/\\(.)/g, '$1') ?? literal ?? plain.trim(),
      line,
    });
    rest = rest.slice(head.length + tail.length);
  }
  return variables;
}

export function variablesText(variables: Readonly<Record<string, string>>): string {
  return Object.entries(variables)
    .map(([name, value]) => `${name}="${value.replaceAll(/["\\`$]/g, '\\$&')}"\n`)
    .toSorted()
    .join('');
}

/** The text with exactly these variables. Comments and unchanged lines stay. */
export function withVariables(text: string, variables: Readonly<Record<string, string>>): string {
  const present = variablesIn(text);
  const isSame = (name: string): boolean => present[name] === variables[name];
  const kept = text.replaceAll(assignment, (line, name: string) => (isSame(name) ? line : ''));
  const added = Object.entries(variables).filter(([name]) => !isSame(name));
  if (added.length === 0) return kept;
  return kept.replace(/[^\n]$/, '$&\n') + variablesText(Object.fromEntries(added));
}
