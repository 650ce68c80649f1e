/** Tries, as the agent's user, what a scheduled run will need. */
import { messageOf } from '../../../core/errors.ts';
import { failureAs } from '../../../install/run-as.ts';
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
      failureAs(user, command).then((failed) =>
        failed === null || failed.code === cannotTell ? null : failed.said || failed.message,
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
  const problems: (string | null)[] = await tryAsAgent(checks).catch((error: unknown) => [
    messageOf(error),
  ]);
  return problems.filter((problem) => problem !== null);
}
