import pc from 'picocolors';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { isWarning } from '../../core/migration/warnings.ts';

export function checkText({ check, ok, measured, remedy }: HealthCheck): string {
  if (ok && !isWarning({ ok, remedy })) return `${pc.green('ok     ')} ${check}: ${measured}`;
  const label = ok ? pc.yellow('warning') : pc.red('problem');
  return `${label} ${check}: ${measured}\n        what to do: ${remedy}`;
}
