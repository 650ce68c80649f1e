/** Finds a duplicate key in an object of a JSON text. `JSON.parse` silently keeps the last. */

/** An open object or array, and the current position in it. */
interface Level {
  /** Null for an array. */
  readonly keys: Set<string> | null;
  at: string | number;
}

/** The path of the first duplicate; null when there is none. The text must be valid JSON. */
export function repeatedKey(json: string): (string | number)[] | null {
  const levels: Level[] = [];
  /** Whether a string that begins here is a key. */
  let isKey = false;
  for (let i = 0; i < json.length; i += 1) {
    const level = levels.at(-1);
    switch (json.charAt(i)) {
      case '{':
        levels.push({ keys: new Set(), at: '' });
        isKey = true;
        break;
      case '[':
        levels.push({ keys: null, at: 0 });
        break;
      case '}':
      case ']':
        levels.pop();
        isKey = false;
        break;
      case ',':
        isKey = level?.keys !== null;
        if (typeof level?.at === 'number') level.at += 1;
        break;
      case '"': {
        const end = endOfText(json, i);
        if (isKey && level?.keys != null) {
          level.at = JSON.parse(json.slice(i, end)) as string;
          if (level.keys.has(level.at)) return levels.map(({ at }) => at);
          level.keys.add(level.at);
          isKey = false;
        }
        i = end - 1;
        break;
      }
      default:
    }
  }
  return null;
}

/** The offset after the string's closing quote. */
function endOfText(json: string, start: number): number {
  let end = start + 1;
  while (json[end] !== '"') end += json[end] === '\\' ? 2 : 1;
  return end + 1;
}
