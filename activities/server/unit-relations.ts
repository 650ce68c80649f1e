/** What systemd needs for a unit's next start, and does after its stop (SITE-15, SITE-16). */
import { Obstacle, type Warning } from '../preflight/findings.ts';
import { readUnits, type Unit } from './systemd.ts';
import { passes, unmetRequirements } from './unit-checks.ts';

/**
 * Follows the requirements as systemd's `transaction_add_job_and_dependencies` does. A start fails
 * if any of them is not loaded, even if that unit is still active.
 * @param given.stopped the active units that the server's stop takes down
 * @throws Obstacle
 */
export async function requireNeededUnits(
  unit: Unit,
  given: { readonly stopped: readonly string[]; readonly read?: typeof readUnits },
): Promise<string> {
  const { stopped, read = readUnits } = given;
  const staysUp = (one: Unit): boolean => one.isActive && !stopped.includes(one.name);
  const problems: string[] = [];
  const own = await loadProblem(unit);
  if (own !== null) problems.push(`it ${own}`);
  const started = new Map([[unit.name, unit]]);
  for (const needer of started.values()) {
    for (const setting of ['Requires', 'BindsTo', 'Requisite']) {
      for (const one of await read(needer.words(setting))) {
        if (one.name === unit.name) continue;
        const problem =
          (await loadProblem(one)) ??
          (staysUp(one) ? null : await startProblem(one, { needer, setting }));
        if (problem !== null)
          problems.push(`${needer.name} has ${setting}=${one.name}, which ${problem}`);
        // systemd only verifies that a requisite is active.
        else if (setting !== 'Requisite' && !started.has(one.name)) started.set(one.name, one);
      }
    }
  }
  if (problems.length === 0) return 'they can';
  throw new Obstacle(
    `${unit.name} would not start again, because ${problems.join('; ')}`,
    'restore, unmask or start that unit, or remove the dependency, and run "systemctl daemon-reload"',
  );
}

async function loadProblem(unit: Unit): Promise<string | null> {
  const state = unit.value('LoadState');
  if (state === 'not-found') return 'has no unit file';
  if (state === 'masked') return 'is masked';
  if (state !== 'loaded') return `cannot be loaded (${state})`;
  const file = unit.value('FragmentPath');
  // The kernel's list of mounts defines an active mount too.
  if (unit.name.endsWith('.mount') || (await passes(file)) !== false) return null;
  return `has lost ${file}, as systemd will find at its next reload`;
}

/** Why a unit that is not active at the next start would fail the unit that needs it. */
async function startProblem(
  unit: Unit,
  { needer, setting }: { readonly needer: Unit; readonly setting: string },
): Promise<string | null> {
  // The job that verifies a requisite fails at once, and fails the start in either order (job.c).
  if (setting === 'Requisite') return 'would not be active';
  const isBound = setting === 'BindsTo';
  // Without BindsTo= or After=, the start does not wait for this unit's result.
  if (!isBound && !needer.words('After').includes(unit.name)) return null;
  if (unit.name.endsWith('.device')) return 'is absent';
  if (unit.value('ActiveState') === 'failed') return 'has failed';
  // An unmet condition only skips a unit, which matters only to BindsTo=.
  const unmet = (await unmetRequirements(unit)).find(
    (line) => isBound || !line.startsWith('Condition'),
  );
  return unmet === undefined ? null : `lacks ${unmet}`;
}

const machineEnders =
  /^(systemd-)?((soft-)?reboot|poweroff|halt|kexec|exit|shutdown|rescue|emergency)\.\w+$/;

/**
 * A server may exit with any status at its stop, as Consul 1.7 does with 1, so the actions for both
 * results count.
 * @throws Obstacle if one of those actions takes the machine down
 */
export function requireQuietEnd(unit: Unit): string | Warning {
  const set = (name: string): string[] =>
    unit.words(name).flatMap((value) => (value === 'none' ? [] : `${name}=${value}`));
  const units = [...set('OnFailure'), ...set('OnSuccess')];
  const fatal = [
    ...set('FailureAction'),
    ...set('SuccessAction'),
    ...units.filter((one) => machineEnders.test(one.replace(/^\w+=/, ''))),
  ];
  const remedy = `remove that with "systemctl edit --full ${unit.name}", or from its drop-in, until the migration has ended`;
  if (fatal.length > 0) {
    const text = `the stop of ${unit.name} can take its machine down, because it has ${fatal.join(' and ')}`;
    throw new Obstacle(text, remedy);
  }
  const others = [...units, ...set('StartLimitAction')];
  if (others.length === 0) return 'it has none';
  return {
    warning: `${unit.name} has ${others.join(' and ')}, which its stop or a failed start can trigger`,
    remedy: `make sure that this neither starts the server nor touches its files, or ${remedy}`,
  };
}
