/** Installs the files that `init` has written for a machine, into the agent's own configuration. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

import { parse } from 'yaml';

import { fail } from '../../core/errors.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';

type Written = Pick<AgentConfig, 'host' | 'roots'> & Partial<AgentConfig>;

export interface InitFiles {
  /** As written, without defaults. */
  readonly config: Written;
  /** The hooks' scripts, with the paths at which the configuration expects them. */
  readonly scripts: readonly { readonly path: string; readonly text: string }[];
  /** The units that they stop and start. */
  readonly units: readonly string[];
}

/** @param given a machine's directory, or its `agent.json` @throws `config.invalid` */
export async function readInitFiles(given: string): Promise<InitFiles> {
  const file =
    existsSync(given) && statSync(given).isDirectory() ? join(given, 'agent.json') : given;
  const scripts = [...new Set(hookPrograms(await readAgentConfig(file)))].flatMap((path) => {
    const beside = join(dirname(file), basename(path));
    return existsSync(beside) ? [{ path, text: readFileSync(beside, 'utf8') }] : [];
  });
  const units = scripts.flatMap(({ text }) => /^unit=['"]?([^'"\s]+)/m.exec(text)?.[1] ?? []);
  return { config: parse(readFileSync(file, 'utf8')) as Written, scripts, units };
}

/** The programs of all hooks, as far as they are named by their paths. */
function hookPrograms({ hooks, replicas }: AgentConfig): string[] {
  return [hooks, ...Object.values(replicas).flatMap((one) => one.hooks ?? [])]
    .flatMap((set) => Object.values(set))
    .flatMap((hook) => (hook === 'none' ? [] : (hook.exec[0] ?? [])))
    .filter((program) => program.startsWith('/'));
}

/**
 * Adds the roots and the replicas. Every other setting stays, above all `signing` and `stateDir`.
 * @param present the text of a valid configuration @throws `usage.invalid`
 */
export function mergedConfig(present: string, { config: added }: InitFiles): string {
  const own = parse(present) as Written;
  if (own.host !== added.host) {
    throw fail('usage.invalid', {
      reason: `these files are for machine ${added.host}, and this agent is ${own.host}. Use this machine's files, or change "host" in them and in the inventory`,
    });
  }
  const roots = [...new Set([...own.roots, ...added.roots])];
  const replicas = { ...own.replicas, ...added.replicas };
  return `${JSON.stringify({ ...own, roots, replicas }, null, 2)}\n`;
}
