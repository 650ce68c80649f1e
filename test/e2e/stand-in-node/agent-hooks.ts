/** Changes the hooks in an agent's configuration, which the agent reads at its next start. */
import { writeFile } from 'node:fs/promises';

import type { AgentConfig, HookName } from '../../../schemas/agent-config.ts';
import { readAgentConfig } from '../../../worker/agent/agent-configuration.ts';

export type Hook = Required<AgentConfig['hooks']>[HookName];

/** @returns the previous hook */
export async function changeHook(
  file: string,
  name: HookName,
  change: (before: Hook) => Hook,
): Promise<Hook> {
  const config = await readAgentConfig(file);
  const before = config.hooks[name] ?? 'none';
  config.hooks[name] = change(before);
  await writeFile(file, JSON.stringify(config));
  return before;
}

/** Makes a hook fail in the forward direction of the migration that the file `broken` names. */
export function failingWhere(broken: string) {
  const isBroken = `[ "$(cat '${broken}')" = "$QUORUMSHIFT_MIGRATION" ]`;
  return after(`if ${isBroken} && [ "$QUORUMSHIFT_DIRECTION" = forward ]; then exit 1; fi`);
}

/** Makes a hook wait while the file `held` names its migration. */
export function waitingWhere(held: string) {
  const isHeld = `grep -qsxF "$QUORUMSHIFT_MIGRATION" '${held}'`;
  return after(`while ${isHeld}; do sleep 0.1; done`);
}

function after(script: string) {
  return (hook: Hook): Hook => {
    if (hook === 'none') throw new Error('there is no such hook');
    return { ...hook, exec: ['/bin/sh', '-c', `${script}; exec "$0" "$@"`, ...hook.exec] };
  };
}
