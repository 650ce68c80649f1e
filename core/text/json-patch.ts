/**
 * The difference of two JSON values as a JSON Patch (RFC 6902) of `add`, `remove` and `replace`.
 * The first value and the patch yield the second value.
 *
 * Existing packages compare lists by position, or every item with every other. Either is too costly
 * for a thousand clusters, of which one begins or ends every second.
 */

export type JsonPatch = readonly JsonOperation[];

type JsonOperation =
  | { readonly op: 'add' | 'replace'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string };

type JsonObject = Readonly<Record<string, unknown>>;

/** Two list items that agree in these fields are versions of the same item. */
const naming = ['kind', 'name', 'cluster', 'member', 'migrationId', 'closedAt'] as const;

export function patchBetween(before: unknown, after: unknown): JsonPatch {
  const patch: JsonOperation[] = [];
  compare({ path: '', patch }, before, after);
  return patch;
}

/**
 * Computes the second value from the first and the patch. The first is not modified, and unchanged
 * parts are shared, so a view can detect a change by object identity.
 */
export function applyPatch(value: unknown, patch: JsonPatch): unknown {
  const root = { value };
  const copies = new Set<unknown>();
  for (const operation of patch) {
    let parent: object = root;
    let key = 'value';
    for (const next of operation.path.split('/').slice(1).map(unescaped)) {
      const child = childOf(parent, key);
      const own = copies.has(child) ? child : copyOf(child);
      copies.add(own);
      setOwn(parent, key, own);
      parent = own;
      key = next;
    }
    applyAt(parent, key, operation);
  }
  return root.value;
}

interface Place {
  readonly path: string;
  /** The patch of the whole value, so far. */
  readonly patch: JsonOperation[];
}

function compare({ path, patch }: Place, before: unknown, after: unknown): void {
  if (Object.is(before, after)) return;
  if (Array.isArray(before) && Array.isArray(after)) compareLists({ path, patch }, before, after);
  else if (isObject(before) && isObject(after)) compareObjects({ path, patch }, before, after);
  else patch.push({ op: 'replace', path, value: after });
}

function compareObjects({ path, patch }: Place, before: JsonObject, after: JsonObject): void {
  for (const key of Object.keys(before)) {
    if (!Object.hasOwn(after, key)) patch.push({ op: 'remove', path: `${path}/${escaped(key)}` });
  }
  for (const [key, value] of Object.entries(after)) {
    const at = `${path}/${escaped(key)}`;
    if (Object.hasOwn(before, key)) compare({ path: at, patch }, before[key], value);
    else patch.push({ op: 'add', path: at, value });
  }
}

/**
 * Walks both lists once. Where they differ, an item is new or gone, or one of two has moved. The
 * item that moved further is then removed, and added at its new position.
 */
function compareLists(
  { path, patch }: Place,
  before: readonly unknown[],
  after: readonly unknown[],
): void {
  const [oldNames, newNames] = [namesOf(before), namesOf(after)];
  const oldPlaces = new Map(oldNames.map((name, i) => [name, i]));
  const newPlaces = new Map(newNames.map((name, i) => [name, i]));
  const addedBefore = new Set<number>();
  let i = 0;
  const remove = (at: number) => {
    patch.push({ op: 'remove', path: `${path}/${at}` });
    i += 1;
  };
  for (const [at, value] of after.entries()) {
    const name = newNames[at] ?? '';
    for (;;) {
      while (i < before.length && (addedBefore.has(i) || !newPlaces.has(oldNames[i] ?? ''))) {
        remove(at);
      }
      if (oldNames[i] === name) {
        compare({ path: `${path}/${at}`, patch }, before[i], value);
        i += 1;
        break;
      }
      const from = oldPlaces.get(name) ?? -1;
      const to = newPlaces.get(oldNames[i] ?? '') ?? 0;
      if (from < i || from - i > to - at) {
        patch.push({ op: 'add', path: `${path}/${at}`, value });
        addedBefore.add(from);
        break;
      }
      remove(at);
    }
  }
  while (i < before.length) remove(after.length);
}

/** Unique in their list. */
function namesOf(items: readonly unknown[]): string[] {
  const counts = new Map<string, number>();
  return items.map((item) => {
    const name = JSON.stringify(isObject(item) ? naming.map((key) => item[key]) : item);
    const count = counts.get(name) ?? 0;
    counts.set(name, count + 1);
    return `${name} ${count}`;
  });
}

function applyAt(parent: object, key: string, operation: JsonOperation): void {
  if (Array.isArray(parent)) {
    const removed = operation.op === 'add' ? 0 : 1;
    parent.splice(Number(key), removed, ...('value' in operation ? [operation.value] : []));
  } else if (operation.op === 'remove') Reflect.deleteProperty(parent, key);
  else setOwn(parent, key, operation.value);
}

/** An assignment to `__proto__` would change the prototype instead. */
function setOwn(parent: object, key: string, value: unknown): void {
  Object.defineProperty(parent, key, {
    value,
    writable: true,
    enumerable: true,
    configurable: true,
  });
}

function copyOf(value: object): object {
  if (!Array.isArray(value)) return { ...value };
  const items: readonly unknown[] = value;
  return [...items];
}

function childOf(parent: object, key: string): object {
  const child: unknown = Object.hasOwn(parent, key) ? Reflect.get(parent, key) : undefined;
  if (typeof child === 'object' && child !== null) return child;
  throw new Error(`the patch does not match the value: ${key} does not exist`);
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** As RFC 6901 writes them in a path. */
function escaped(key: string): string {
  return key.replaceAll('~', '~0').replaceAll('/', '~1');
}

function unescaped(key: string): string {
  return key.replaceAll('~1', '/').replaceAll('~0', '~');
}
