import pc from 'picocolors';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { checkStatus } from '../../core/migration/warnings.ts';

export function checkText(made: HealthCheck): string {
  const { check, ok, measured, remedy } = made;
  if (checkStatus(made) === 'passed') return `${pc.green('ok     ')} ${check}: ${measured}`;
  const label = ok ? pc.yellow('warning') : pc.red('problem');
  return `${label} ${check}: ${measured}\n        what to do: ${remedy}`;
}
