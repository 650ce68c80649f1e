/** What is wrong with a field's text, by the parsers of the commands; null if nothing is. */
import { isName } from '../core/ids.ts';
import { labelsOf } from '../core/roles.ts';
import {
  amountRules,
  bareSecondsOf,
  bytesOf,
  bytesPerSecondOf,
} from '../core/text/written-amounts.ts';
import { parseCron } from '../core/time/cron.ts';
import { isZoneName } from '../core/time/time-zone.ts';

export type Rule = (text: string) => string | null;

function rule(isRight: (text: string) => boolean, problem: string): Rule {
  return (text) => (isRight(text.trim()) ? null : problem);
}

/** Of a parser that returns a text in place of its result. */
function problemIn(result: unknown): string | null {
  return typeof result === 'string' ? result : null;
}

function isShare(text: string): boolean {
  return /^(\d+(\.\d+)?%|\d+)$/.test(text.trim());
}

/** The texts of `env=prod, team=a`, as `labelsOf` takes them. */
export function labelTexts(text: string): string[] {
  return text.trim().split(/\s*,\s*/);
}

export const rules = {
  name: rule(isName, 'must be 1 to 64 letters, digits, "_", "." or "-"'),
  count: rule((text) => /^[1-9]\d*$/.test(text), 'must be a whole number, at least 1'),
  share: rule(isShare, 'must be a number of clusters, or a share such as 10%'),
  shares: rule((text) => text.split(',').every(isShare), 'must be a list such as 1, 10%, 100%'),
  seconds: rule((text) => bareSecondsOf(text) !== null, amountRules.seconds),
  threshold: rule(
    (text) => /^(none|\d{1,2}%)$/.test(text) || bytesOf(text) !== null,
    'must be a size such as 500MiB, a share such as 30%, or "none"',
  ),
  limit: (text) => {
    const limit = text.trim() === 'none' ? Infinity : bytesPerSecondOf(text);
    return limit === null ? amountRules.limit : limit < 1 ? amountRules.leastLimit : null;
  },
  zone: rule(isZoneName, 'must be the name of a time zone, such as Europe/Berlin or UTC'),
  cron: (text) => problemIn(parseCron(text)),
  labels: (text) => problemIn(labelsOf(labelTexts(text))),
} satisfies Record<string, Rule>;
