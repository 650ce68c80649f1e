/** `quorumshift plan`: runs every check and shows what a start would do. Changes nothing. */
import { exitCodes } from '../../core/error-registry.ts';
import { phases } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { PlanAnswer } from '../../workflows/replica/plan-replica.ts';
import { withMigrations } from '../connection/connection.ts';
import { bytesText, print } from '../text/output.ts';
import {
  downtimeText,
  findingLines,
  freezeLines,
  isFrozen,
  planEndText,
  planEstimateText,
} from '../text/plan-text.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { migrationInput, type StartOptions } from './start.ts';

export async function plan(replica: string, options: StartOptions): Promise<void> {
  const input = await migrationInput(replica, options);
  const answer = await withMigrations(options, (client) => client.plan(input));
  const hasFailed = answer.findings.some(({ ok }) => !ok);
  const refused = hasFailed || isFrozen(answer);
  const end =
    refused && !hasFailed
      ? [...freezeLines(answer), 'refused: a single migration does not start during a freeze'].join(
          '\n',
        )
      : planEndText({ ...answer, refused, start: `quorumshift start ${replica}` });
  print(options.output, { t: 'plan', ...answer }, () =>
    forOutput(`${planText(answer, input, options.verbose)}\n${end}`),
  );
  if (refused) process.exitCode = exitCodes.refused;
}

function planText(answer: PlanAnswer, { policy }: MigrationInput, verbose = false): string {
  const checks = findingLines(answer.findings, verbose);
  const steps = answer.steps.map(
    (phase, i) => `${String(i + 1).padStart(2)}. ${phases[phase].says}`,
  );
  return [...checks, '', ...steps, '', workText(answer, policy.bytesPerSecond)].join('\n');
}

function workText({ mode, entries, bytes, space }: PlanAnswer, limit: number | null): string {
  if (mode === 'binary') {
    return 'no data is copied; the replica is stopped while its program is replaced';
  }
  const time =
    mode === 'live'
      ? `about ${planEstimateText(bytes, limit)} while the replica runs`
      : downtimeText({ mode, bytes, space }, limit);
  return `${entries} entries, ${bytesText(bytes)}; ${time}`;
}
