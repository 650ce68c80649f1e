import { readFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { readInventoryBody } from '../../api/requests/large-bodies.ts';

test('the manual’s list form of an inventory is accepted, and keeps its order', async () => {
  const page = await readFile('docs/reference/api.md', 'utf8');
  const [, text = ''] = /list form.*?```json\n(.*?)```/s.exec(page) ?? [];
  const other = text.replace('staging', 'prod').replace('m1', 'm2');
  const clusters = [text, other].flatMap(
    (one) => (JSON.parse(one) as { clusters: object[] }).clusters,
  );
  const { content } = await readInventoryBody(
    Buffer.from(JSON.stringify({ version: 1, clusters })),
  );
  expect(JSON.stringify(content)).toMatch(/staging.*prod/);
});
