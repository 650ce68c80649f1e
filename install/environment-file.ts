/** Files of variables, as systemd's `EnvironmentFile` and a shell read them. */

const assignment =
  /^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=[ \t]*(?:"((?:[^"\\]|\\.)*)".*|'([^']*)'.*|(.*))\r?\n?/gm;

export function variablesIn(text: string): Record<string, string> {
  return Object.fromEntries(
    [...text.matchAll(assignment)].map(([, name = '', quoted, literal, plain = '']) => [
      name,
      quoted?.replaceAll(/\\(.)/g, '$1') ?? literal ?? plain.trim(),
    ]),
  );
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
