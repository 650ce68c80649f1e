/** Reads systemd's units, finds those that stop together, and starts them (SITE-2). */
import { setTimeout as delay } from 'node:timers/promises';

import { countText } from '../../core/text/amount-text.ts';
import { runCommand } from '../../storage/os/run-command.ts';
import { commandEnvironment } from '../hooks/command-environment.ts';

/** The properties that `systemctl show` prints. Some, such as `ExecStop`, have several lines. */
export class Unit {
  readonly #lines: readonly string[];

  constructor(shown: string) {
    this.#lines = shown.split('\n');
  }

  get name(): string {
    return this.value('Id');
  }

  get isActive(): boolean {
    return /^(active|activating|reloading|refreshing)$/.test(this.value('ActiveState'));
  }

  values(...properties: string[]): string[] {
    return properties.flatMap((name) =>
      this.#lines.flatMap((line) =>
        line.startsWith(`${name}=`) ? line.slice(name.length + 1) : [],
      ),
    );
  }

  value(property: string): string {
    return this.values(property)[0] ?? '';
  }

  /** The items of lists. One with a space or a backslash is quoted. */
  words(...properties: string[]): string[] {
    const found = this.values(...properties)
      .join(' ')
      .matchAll(/"((?:[^"\\]|\\.)*)"|\S+/g);
    return [...found].map(([word, quoted]) => quoted?.replaceAll(/\\(.)/g, '$1') ?? word);
  }

  commands(...properties: string[]): { path: string; line: string; mayFail: boolean }[] {
    return this.values(...properties).flatMap((text) => {
      const [, path, line = '', ignores] =
        /^\{ path=(.*?) ; argv\[\]=(.*?)(?: ; ignore_errors=(\w+)|$)/.exec(text) ?? [];
      return path === undefined ? [] : { path, line, mayFail: ignores === 'yes' };
    });
  }

  /** A timestamp as Unix time; NaN if it has none. Only the monotonic form has microseconds. */
  timeMs(event: string): number {
    const atMs = (Number(this.value(`${event}TimestampMonotonic`)) || NaN) / 1000;
    return Date.now() - (Number(process.hrtime.bigint()) / 1e6 - atMs);
  }
}

/** Such as `consul.service is activating (auto-restart), result timeout, after 2 restarts`. */
export function stateText(unit: Unit): string {
  const [result, restarts] = [unit.value('Result'), Number(unit.value('NRestarts'))];
  const awaitsNotice =
    unit.value('SubState') === 'start' && unit.value('Type').startsWith('notify');
  return [
    `${unit.name} is ${unit.value('ActiveState')} (${unit.value('SubState')})`,
    ...(['', 'success'].includes(result) ? [] : [`result ${result}`]),
    ...(restarts > 0 ? [`after ${countText(restarts, 'restart')}`] : []),
    ...(awaitsNotice ? ['and systemd waits for the server’s notification'] : []),
  ].join(', ');
}

const answerMs = 30_000;

/** As long as a hook may take by default. */
const startMs = 300_000;

/** A unit of `Type=simple` has started as soon as it is forked, even if it then exits at once. */
const settleMs = 1_000;

/** The vendors' units try three starts, 5 s apart. */
const restartsMs = 20_000;
const pollMs = 250;

function systemctl(words: readonly string[], timeoutMs = answerMs): Promise<string> {
  const exec = ['systemctl', ...words.toSpliced(1, 0, '--no-ask-password')];
  const env = commandEnvironment({ LC_ALL: 'C' });
  return runCommand({ exec, env, timeoutMs, maxOutputBytes: 64 * 1024 * 1024 });
}

const succeeds = (...words: string[]) =>
  systemctl(words).then(
    () => true,
    () => false,
  );

export async function readUnits(names: readonly string[]): Promise<Unit[]> {
  if (names.length === 0) return [];
  const shown = await systemctl(['show', '--', ...new Set(names)]);
  return shown.split('\n\n').map((text) => new Unit(text));
}

/** The active units that stop with `unit`. A stop also passes through those that are inactive. */
export async function stoppedWith(unit: Unit): Promise<Unit[]> {
  const stopping = new Map([[unit.name, unit]]);
  const related = (units: readonly Unit[], ...by: string[]) =>
    readUnits(units.flatMap((one) => one.words(...by)).filter((name) => !stopping.has(name)));
  for (let added = [unit]; added.length > 0;) {
    const needed = await related(added, 'Requires', 'Wants', 'BindsTo', 'Upholds');
    added = await related(
      added,
      'RequiredBy',
      'RequisiteOf',
      'BoundBy',
      'ConsistsOf',
      'PropagatesStopTo',
    );
    for (const one of needed.filter((it) => it.value('StopWhenUnneeded') === 'yes')) {
      const users = await related([one], 'RequiredBy', 'WantedBy', 'BoundBy', 'UpheldBy');
      if (!users.some(({ isActive }) => isActive)) added.push(one);
    }
    added = added.filter(({ name }) => !stopping.has(name));
    for (const one of added) stopping.set(one.name, one);
  }
  return [...stopping.values()].filter((one) => one !== unit && one.isActive);
}

/** systemd has no dry run, but the start of an active unit only tests the permission. */
export async function startObstacle(unit: Unit): Promise<string | null> {
  if (unit.value('LoadState') !== 'loaded') return `it is ${unit.value('LoadState')}`;
  if (unit.value('RefuseManualStart') === 'yes') return 'it has RefuseManualStart';
  if (unit.value('Transient') === 'yes') return 'it is transient, and is gone after a stop';
  const mayStart =
    process.geteuid?.() === 0 ||
    (await succeeds('start', '--no-block', '--job-mode=ignore-dependencies', '--', unit.name));
  return mayStart ? null : 'no polkit rule lets the agent start it';
}

/** @returns the units that do not run afterwards or, without a wait, whose start was refused */
export async function startUnits(
  names: readonly string[],
  { waits }: { readonly waits: boolean },
): Promise<string[]> {
  const start = async (name: string) => {
    await succeeds('reset-failed', '--', name);
    await systemctl(['start', ...(waits ? [] : ['--no-block']), '--', name], startMs);
    if (!waits) return true;
    await delay(settleMs);
    const [unit] = await readUnits([name]);
    return unit?.value('ActiveState') === 'active' || unit?.value('Type') === 'oneshot';
  };
  const started = await Promise.all(names.map((name) => start(name).catch(() => false)));
  return names.filter((_, i) => started[i] !== true);
}

/**
 * The restarts after our failed start use up the unit's limit of starts, and systemd would then
 * refuse the operator's (SITE-6). Restarts that never reach the limit are left alone.
 * @param mayStop the step starts the unit again when it is retried, so the restarts are cut short
 */
export async function clearStartLimit(
  name: string,
  { mayStop }: { readonly mayStop: boolean },
): Promise<void> {
  for (let waitedMs = 0; waitedMs < restartsMs; waitedMs += pollMs) {
    const [unit] = await readUnits([name]);
    if (unit?.isActive !== true || !reachesLimit(unit)) break;
    if (mayStop && unit.value('SubState') === 'auto-restart') await succeeds('stop', '--', name);
    else if (Date.now() - unit.timeMs('ExecMainStart') > restartsMs) break;
    else await delay(pollMs);
  }
  await succeeds('reset-failed', '--', name);
}

function reachesLimit(unit: Unit): boolean {
  const starts = Number(unit.value('StartLimitBurst'));
  const takesMs = starts * spanMs(unit.value('RestartUSec'));
  return starts > 0 && takesMs < spanMs(unit.value('StartLimitIntervalUSec'));
}

const unitsMs: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1e3, min: 6e4, h: 3.6e6 };

/** Such as `1min 30s`. Days and more count as `infinity`. */
export function spanMs(text: string): number {
  return [...text.matchAll(/([\d.]+)?([a-z]+)/g)].reduce(
    (sum, [, count = 1, unit = '']) => sum + Number(count) * (unitsMs[unit] ?? Infinity),
    0,
  );
}
