import pc from 'picocolors';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';

export function checkText({ check, ok, measured, remedy }: HealthCheck): string {
  if (ok) return `${pc.green('ok     ')} ${check}: ${measured}`;
  return `${pc.red('problem')} ${check}: ${measured}\n        what to do: ${remedy}`;
}
