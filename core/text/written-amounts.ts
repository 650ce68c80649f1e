/** Times and sizes as people write them, in options and in policy files alike. */

export const timePattern = /^(\d{1,9})([smhd])$/;
export const sizePattern = /^(\d+(?:\.\d+)?)\s*([KMGTkmgt]?)(?:[Ii]?[Bb])?$/;

const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** Of `90s`, `30m`, `12h` or `7d`; null for any other text. */
export function secondsOf(text: string): number | null {
  const [, amount, unit = ''] = timePattern.exec(text) ?? [];
  const seconds = unitSeconds[unit];
  return seconds === undefined ? null : Number(amount) * seconds;
}

/** Of `64MiB`, `10M` or `4096`, in binary units; null for any other text. */
export function bytesOf(text: string): number | null {
  const [, amount, unit = ''] = sizePattern.exec(text.trim()) ?? [];
  if (amount === undefined) return null;
  return Math.round(Number(amount) * 1024 ** ['', 'K', 'M', 'G', 'T'].indexOf(unit.toUpperCase()));
}
