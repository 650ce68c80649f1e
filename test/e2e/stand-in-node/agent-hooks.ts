/** Changes the hooks in an agent's configuration; the agent reads it when it is started anew. */
import { writeFile } from 'node:fs/promises';

import type { AgentConfig, HookName } from '../../../schemas/agent-config.ts';
import { readAgentConfig } from '../../../worker/agent/agent-configuration.ts';

export type Hook = Required<AgentConfig['hooks']>[HookName];

/** @returns the hook as it was */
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

/** The hook, which fails on the way forward of the migration that `broken` names. */
export function failingWhere(broken: string) {
  const isBroken = `[ "$(cat '${broken}')" = "$QUORUMSHIFT_MIGRATION" ]`;
  return after(`if ${isBroken} && [ "$QUORUMSHIFT_DIRECTION" = forward ]; then exit 1; fi`);
}

/** The hook, which waits while `held` names its migration. */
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
