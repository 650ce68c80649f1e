/** Reads the description of a server from the files that `init` or an operator has written. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { parse } from 'yaml';

import { variableOf } from '../activities/server/find-server.ts';
import { fail, messageOf } from '../core/errors.ts';
import { agentConfigSchema, type AgentConfig } from '../schemas/agent-config.ts';
import { readConfiguration } from '../schemas/parsing/configuration-file.ts';
import { readAgentConfig } from '../worker/agent/agent-configuration.ts';
import type { ServerDescription } from './wanted-files.ts';

type Written = Pick<AgentConfig, 'host' | 'roots'> & Partial<AgentConfig>;

/** Its configuration is as written, without defaults. */
export type InitFiles = ServerDescription<Written>;

/** @param given a machine's directory, or its `agent.json` @throws `config.invalid` */
export async function readInitFiles(given: string): Promise<InitFiles> {
  const file =
    existsSync(given) && statSync(given).isDirectory() ? join(given, 'agent.json') : given;
  const scripts = [...new Set(hookPrograms(await readAgentConfig(file)))].flatMap((path) => {
    const beside = join(dirname(file), basename(path));
    return existsSync(beside) ? [{ path, text: readFileSync(beside, 'utf8') }] : [];
  });
  const units = scripts.flatMap(({ text }) => variableOf(text, 'unit') ?? []);
  return { config: parse(readFileSync(file, 'utf8')) as Written, scripts, units };
}

/**
 * For another machine. It takes each script beside the configuration that a command names as
 * `./name` or as `init` does.
 * @param machine.directory of the scripts there
 */
export async function readMovedFiles(
  file: string,
  { host, directory }: { readonly host: string; readonly directory: string },
): Promise<ServerDescription<AgentConfig>> {
  const given = await readConfiguration(file, agentConfigSchema.partial({ host: true }));
  const sources = new Map<string, string>();
  const moved = (word: string): string => {
    const name = /^(?:\.|\/etc\/quorumshift)\/([^/]+)$/.exec(word)?.[1];
    if (name === undefined) return word;
    if (word.startsWith('/') && !existsSync(join(dirname(file), name))) return word;
    sources.set(`${directory}/hook-${name}`, join(dirname(file), name));
    return `${directory}/hook-${name}`;
  };
  const config = JSON.parse(JSON.stringify({ ...given, host }), (key, value: unknown) =>
    (key === 'exec' || key === 'check') && Array.isArray(value) ? value.map(moved) : value,
  ) as AgentConfig;
  const scripts = [];
  for (const [path, source] of sources) {
    const text = await readFile(source, 'utf8').catch((cause: unknown) => {
      throw fail('usage.invalid', { reason: `${source} cannot be read: ${messageOf(cause)}` });
    });
    const reason = `${basename(source)} is not a script: install it on the machines`;
    if (text.includes('\0')) throw fail('usage.invalid', { reason });
    scripts.push({ path, text });
  }
  return { config, scripts, units: [] };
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
