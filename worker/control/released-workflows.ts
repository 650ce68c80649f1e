/** The workflow code that earlier releases began their runs with (worker/released/README.md). */
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { brotliDecompress } from 'node:zlib';

/** Stored beside the sources, not in `dist/`, because it is not built. */
const file = new URL('../../../worker/released/workflows.js.br', import.meta.url);

/** What stack traces call it. */
const name = 'released-workflows.js';

export async function releasedWorkflows(): Promise<{ readonly code: string }> {
  const code = (await promisify(brotliDecompress)(await readFile(file))).toString();
  return { code: `${code}\n//# sourceMappingURL=data:application/json;base64,${sourceMap(code)}` };
}

/** The SDK requires a source map. The file has none, so each line is its own source. */
function sourceMap(code: string): string {
  const mappings = `AAAA${';AACA'.repeat(code.split('\n').length - 1)}`;
  const map = { version: 3, file: name, sources: [name], names: [], mappings };
  return Buffer.from(JSON.stringify(map)).toString('base64');
}
