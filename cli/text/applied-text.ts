/** The changes of an apply, field by field. */
import pc from 'picocolors';

import { frozenRunText } from '../../core/migration/freezes.ts';
import { listText } from '../../core/situation/sentences.ts';
import { countText } from '../../core/text/amount-text.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import type { Applied, AppliedChange } from '../../schemas/http/apply.ts';
import type { SchedulePlan } from '../../schemas/http/schedule.ts';
import { oneLine } from './output.ts';

const colours = { create: pc.green, update: pc.yellow, delete: pc.red, adopt: pc.dim };

const shownRuns = 3;

export function appliedText({ changes, notes, warnings }: Applied, isDryRun: boolean): string {
  const count = countText(changes.length, 'change');
  const end = isDryRun
    ? `nothing was changed; an apply would make ${count}`
    : `${pc.green('ok')}  made ${count}`;
  return [
    ...changes.flatMap(changeLines),
    ...notes.map((text) => `note    ${oneLine(text)}`),
    ...warnings.map((text) => `${pc.yellow('warning')} ${oneLine(text)}`),
    changes.length === 0 ? `${pc.green('ok')}  there is nothing to change` : end,
  ].join('\n');
}

function changeLines({ action, kind, name, text, differences, plan }: AppliedChange): string[] {
  const about =
    text ?? (action === 'adopt' ? 'it is unchanged, and now belongs to the file' : null);
  const details = [
    ...differences.map(({ field, from, to }) =>
      from === null
        ? `${field}: ${to}`
        : `${field}: ${from || '""'} → ${to === null ? '(none)' : to || '""'}`,
    ),
    ...(plan === undefined ? [] : planLines(plan)),
  ];
  return [
    `${colours[action](action.padEnd(7))} ${`${kind} ${name}`.trim()}${about === null ? '' : `: ${oneLine(about)}`}`,
    ...details.map((line) => `          ${oneLine(line)}`),
  ];
}

function planLines(plan: SchedulePlan): string[] {
  const { pinnedClusters, members, waves, next, paused, timeZone, notes, freezes } = plan;
  const ofWaves = waves.map(
    ({ name, upTo }, at) =>
      `${name}: ${listText(pinnedClusters.slice(waves[at - 1]?.upTo ?? 0, upTo))}`,
  );
  const times = next
    .slice(0, shownRuns)
    .map((iso) => `${zonedText(iso, timeZone)}${frozenRunText(freezes, iso)}`);
  return [
    `each run covers ${countText(members, 'member')}; ${ofWaves.join('; ')}`,
    `next runs: ${paused ? 'none while it is paused' : times.join(', ') || 'none within two months'}`,
    ...notes,
  ];
}
