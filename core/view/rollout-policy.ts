/** What the views of clusters and fleets say about a rollout's policy. */
import type { GateNames } from '../gates/gates.ts';
import { thresholdText } from '../migration/compaction.ts';
import { durationText } from '../text/amount-text.ts';
import { instanceText, type Places } from '../text/instance-text.ts';
import { gateSettings } from './gate-view.ts';
import { deletedAtFinalize, soakSetting, type RunView, type Setting } from './run-view.ts';

export interface ReportedPolicy {
  readonly shape: string;
  readonly target: string | Places | null;
  readonly compact?: boolean;
  readonly minReclaimable?: number | string;
  readonly approval: string;
  readonly soakSeconds: number;
  readonly finalize: string;
  readonly gates?: GateNames;
  readonly onFailure: string;
  readonly deadlineSeconds: number | null;
  readonly rescue?: boolean;
  readonly skipBlockedAfterSeconds?: number;
  readonly skipReplacedAfterSeconds?: number;
  readonly windows: readonly {
    readonly days?: readonly string[];
    readonly from: string;
    readonly to: string;
    readonly timeZone: string;
  }[];
  readonly allow?: readonly string[];
  readonly replica: {
    readonly bytesPerSecond: number | null;
    readonly deleteSource: boolean;
    readonly rescueAfterSeconds?: number;
  };
}

/** The settings that an operator should know before an approval. */
export function rolloutSettings(policy: ReportedPolicy): Setting[] {
  const { shape, deadlineSeconds, windows, replica, minReclaimable } = policy;
  return [
    ...(shape === 'storage' ? [] : [{ name: 'shape', value: shape }]),
    ...(policy.compact === true ? [{ name: 'compact', value: 'in place' }] : []),
    ...(minReclaimable === undefined
      ? []
      : [{ name: 'threshold', value: `${thresholdText(minReclaimable)} reclaimable` }]),
    { name: 'approval', value: policy.approval },
    soakSetting(policy.soakSeconds),
    { name: 'finalize', value: policy.finalize },
    ...gateSettings(policy.gates),
    { name: 'on failure', value: policy.onFailure },
    ...delaySetting('skip if blocked', policy.skipBlockedAfterSeconds),
    ...delaySetting('skip if replaced', policy.skipReplacedAfterSeconds),
    ...delaySetting('rescue', replica.rescueAfterSeconds),
    ...(policy.rescue === false ? [{ name: 'rescue', value: 'off' }] : []),
    ...(replica.deleteSource ? [{ name: 'sources', value: deletedAtFinalize }] : []),
    ...(policy.allow ?? []).map((value) => ({ name: 'allowed', value })),
    ...windows.map(({ days = ['daily'], from, to, timeZone }) => ({
      name: 'window',
      value: `${days.join('/')} ${from} to ${to} ${timeZone}`,
    })),
    ...(deadlineSeconds === null
      ? []
      : [{ name: 'deadline', value: `${durationText(deadlineSeconds * 1000)} after the start` }]),
  ];
}

function delaySetting(name: string, seconds: number | undefined): Setting[] {
  return seconds === undefined ? [] : [{ name, value: `after ${durationText(seconds * 1000)}` }];
}

/** The target and the policy of a rollout, before an operator has changed its throttle. */
export function plannedGoal(
  policy: ReportedPolicy & { readonly failureBudget?: number | string },
): Pick<RunView, 'to' | 'policy' | 'bytesPerSecond'> {
  const { failureBudget, replica } = policy;
  const budget = { name: 'failure budget', value: String(failureBudget) };
  return {
    to: targetText(policy),
    policy: [...rolloutSettings(policy), ...(failureBudget === undefined ? [] : [budget])],
    bytesPerSecond: replica.bytesPerSecond,
  };
}

/** The target of a compaction. */
export const sameStorage = 'the same storage';

/** The target as the policy states it, including placeholders such as `{member}`. */
export function targetText({ target, compact }: ReportedPolicy): string | null {
  if (target === null) return compact === true ? sameStorage : null;
  return typeof target === 'string' ? target : instanceText(target);
}

/** The schemes of these instances, such as `local, sqlite`; null if there are none. */
export function familiesText(instances: readonly Places[]): string | null {
  const schemes = new Set(instances.map(({ log }) => log.split(':', 1)[0]));
  return schemes.size === 0 ? null : [...schemes].join(', ');
}
