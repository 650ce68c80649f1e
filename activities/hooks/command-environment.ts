/** The part of the agent's environment that an operator's command sees. */

/** Variables that commands need to find programs and to use the operator's language. */
const passedVariables = [
  'PATH',
  'HOME',
  'USER',
  'LOGNAME',
  'SHELL',
  'LANG',
  'LC_ALL',
  'TZ',
  'TMPDIR',
];

/** Returns `added` plus a few standard variables. The agent's other variables may hold secrets. */
export function commandEnvironment(
  added: Readonly<Record<string, string>>,
): Record<string, string> {
  const passed = passedVariables.flatMap((name) => {
    const value = process.env[name];
    return value === undefined ? [] : [[name, value] as const];
  });
  return { ...Object.fromEntries(passed), ...added };
}
