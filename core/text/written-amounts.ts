/** Times and sizes as people write them, in options, policy files and the page's forms alike. */

export const timePattern = /^(?:\d{1,9}[smhd]){1,4}$/;
export const sizePattern = /^(\d+(?:\.\d+)?)\s*([KMGTkmgt]?)(?:[Ii]?[Bb])?$/;
export const ratePattern = new RegExp(sizePattern.source.replace(/\$$/, String.raw`(?:\/s)?$`));

const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** What a command and a form say about a text that is not an amount of this kind. */
export const amountRules = {
  seconds: 'must be a whole number of seconds, or a time such as 30m',
  limit: 'must be a size such as 50MiB, or "none" for no limit',
  leastLimit: 'must be at least 1 byte per second; use "pause" to stop',
} as const;

/** Of `90s`, `30m`, `1h30m` or `7d`; null for any other text. */
export function secondsOf(text: string): number | null {
  if (!timePattern.test(text)) return null;
  const parts = [...text.matchAll(/(\d+)(\w)/g)];
  return parts.reduce((sum, [, n, unit = '']) => sum + Number(n) * (unitSeconds[unit] ?? 0), 0);
}

/** The same, or a number of seconds without a unit. */
export function bareSecondsOf(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : secondsOf(text);
}

/** Of `64MiB`, `10M` or `4096`, in binary units; null for any other text. */
export function bytesOf(text: string): number | null {
  const [, amount, unit = ''] = sizePattern.exec(text.trim()) ?? [];
  if (amount === undefined) return null;
  return Math.round(Number(amount) * 1024 ** ['', 'K', 'M', 'G', 'T'].indexOf(unit.toUpperCase()));
}

/** Of `50MiB` or `50MiB/s`; null for any other text. */
export function bytesPerSecondOf(text: string): number | null {
  return bytesOf(text.trim().replace(/\/s$/, ''));
}
