// Writes docs/schemas/*.schema.json, for editors, from the zod schemas (dist/, so build first).
// With --stdout it only prints, for the test that holds the files equal to the schemas.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { z } from 'zod';

import { agentConfigSchema } from '../dist/schemas/agent-config.js';
import { controlConfigSchema } from '../dist/schemas/control-config.js';
import { describedFleetFileSchema } from '../dist/schemas/fleet-file.js';
import { hostConfigSchema } from '../dist/schemas/host-config.js';
import { inventorySchema } from '../dist/schemas/inventory.js';
import { describedPolicySchema } from '../dist/schemas/policy-file.js';

const directory = join(dirname(dirname(fileURLToPath(import.meta.url))), 'docs', 'schemas');

const schemas = {
  'agent-config.schema.json': ['Quorumshift agent configuration', agentConfigSchema],
  'host-config.schema.json': ['Quorumshift storage host configuration', hostConfigSchema],
  'inventory.schema.json': ['Quorumshift inventory', inventorySchema],
  'fleet.schema.json': ['Quorumshift fleet file', describedFleetFileSchema],
  'rollout-policy.schema.json': ['Quorumshift rollout policy', describedPolicySchema],
  'control-config.schema.json': ['Quorumshift control configuration', controlConfigSchema],
};

const editorKey = 'For editors: where this schema is.';

// What is read, before defaults are filled in; of the draft that editors' YAML extensions know.
const files = Object.entries(schemas).map(([name, [title, schema]]) => {
  const { $schema, type, properties, ...rest } = z.toJSONSchema(schema, {
    io: 'input',
    target: 'draft-7',
  });
  const named = { $schema: { type: 'string', description: editorKey }, ...properties };
  const text = JSON.stringify({ $schema, title, type, properties: named, ...rest }, null, 2);
  return [name, `${text}\n`];
});

if (process.argv.includes('--stdout')) {
  process.stdout.write(JSON.stringify(Object.fromEntries(files)));
} else {
  mkdirSync(directory, { recursive: true });
  for (const [name, text] of files) writeFileSync(join(directory, name), text);
}
