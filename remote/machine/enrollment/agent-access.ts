/** Tries, as the agent's user, what a scheduled run will need. */
import { messageOf } from '../../../core/errors.ts';
import { run } from '../../../install/change-files.ts';
import type { AgentConfig } from '../../../schemas/agent-config.ts';
import { serviceOf } from './services.ts';

/** Other checks may need the variables of a migration. */
const generatedChecks = new Set(['check-stop', 'check-probe']);

const cannotTell = 77;

/** @returns why each command has failed, or null */
async function tryAsAgent(commands: readonly (readonly string[])[]): Promise<(string | null)[]> {
  const user = (await serviceOf('agent'))?.user;
  if (user === undefined) return [];
  return Promise.all(
    commands.map((command) =>
      run('timeout', '60', 'runuser', '-u', user, '--', ...command).then(
        () => null,
        (error: { code?: number; stderr?: string }) =>
          error.code === cannotTell ? null : error.stderr?.trim() || messageOf(error),
      ),
    ),
  );
}

export async function unreadableByAgent(paths: readonly string[]): Promise<string[]> {
  const problems = await tryAsAgent(paths.map((path) => ['test', '-r', path]));
  return paths.filter((_, i) => problems[i] != null);
}

export async function hookProblems(config: AgentConfig | null, cluster: string): Promise<string[]> {
  const checks = Object.entries(config?.replicas ?? {})
    .filter(([name]) => name.startsWith(`${cluster}/`))
    .flatMap(([, { hooks }]) => [hooks?.stop, hooks?.probe])
    .map((hook) => (hook === 'none' ? [] : (hook?.check ?? [])))
    .filter((check) => generatedChecks.has(check[1] ?? ''));
  return (await tryAsAgent(checks)).filter((problem) => problem !== null);
}
