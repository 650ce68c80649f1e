/** The table of routes in docs/reference/api.md. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The role of each route, by a text such as `POST /v1/clusters/{cluster}/pause`. */
export async function documentedRoles(): Promise<Map<string, string>> {
  const lines = (await readFile('docs/reference/api.md', 'utf8')).split('\n');
  return new Map(
    lines.flatMap((line) => {
      const [, method, path = '', role = '', endings = ''] =
        /^\| `([A-Z]+) (\S+)` +\| (\w+) +\|(.*)/.exec(line) ?? [];
      return [...endings.matchAll(/`([^`]+)`/g)].map(
        ([, ending = '']) => [`${method} ${join(path, ending)}`, role] as const,
      );
    }),
  );
}
