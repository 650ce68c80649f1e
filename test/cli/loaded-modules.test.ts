import { expect, test } from 'vitest';

import { modulesOf, packagesOf } from './loaded-packages.ts';

/** Nobody listens there. */
const nowhere = '127.0.0.1:1';

const always = ['commander', 'picocolors'];
const httpClient = ['eventsource-parser', 'openapi-fetch', 'p-limit', 'yocto-queue'];

test.each([
  { args: ['--help'] },
  { args: ['status', '--help'] },
  { args: ['no-such-command'] },
  { args: ['status'] },
  { args: ['start', 'kv/n1', '--no-such-option'] },
  { args: ['fleet', 'status', 'prod', '--until', 'nonsense'] },
])('$args loads only the modules that parse arguments', async ({ args }) => {
  expect(await packagesOf(args)).toEqual(always);
});

test('a status loads neither schemas nor storage engines, and of Temporal only its client', async () => {
  // Not that of a `dev` that runs on this machine: its records are read with schemas.
  const status = ['status', 'kv/n1', '--state-dir', '/nowhere'];
  const reading = ['@koromix/koffi-linux-x64', ...always, 'koffi', ...httpClient].toSorted();
  expect(await packagesOf([...status, '--local'])).toEqual(reading);
  expect(await packagesOf([...status, '--api', `http://${nowhere}`])).toEqual(reading);
  const direct = await packagesOf([...status, '--address', nowhere]);
  expect(direct).toContain('@temporalio/client');
  for (const heavy of ['zod', 'yaml', 'libsql', '@temporalio/worker', '@salto-io/rocksdb'])
    expect(direct).not.toContain(heavy);
});

test("the check of an inventory does not load Temporal's client", async () => {
  const inventory = 'examples/rollout/inventory.yaml';
  const loaded = await packagesOf(['inventory', 'validate', inventory]);
  expect(loaded).toContain('yaml');
  expect(loaded).not.toContain('@temporalio/client');
});

test.each([
  { args: ['status', 'kv/n1', '--state-dir', '/nowhere'] },
  { args: ['fleet', 'status', 'prod'] },
  { args: ['cluster', 'status', 'kv'] },
  { args: ['schedule', 'list'] },
])('$args starts from the bundle that includes Temporal’s client', async ({ args }) => {
  const loaded = (await modulesOf([...args, '--address', nowhere])).join('\n');
  expect(loaded).toContain('/dist/status/main.js');
  expect(loaded).not.toMatch(/node_modules\/@(temporalio|grpc)\//);
});

test.each(['host', 'agent', 'control'])(
  '%s starts from its bundle, without the API',
  async (name) => {
    const loaded = (await modulesOf([name, '--config', '/nowhere/config.json'])).join('\n');
    expect(loaded).toContain('/dist/commands/main.js');
    expect(loaded).not.toMatch(/node_modules\/(fastify|zod)\//);
  },
);

test.each([
  { args: ['inspect', 'local:///nowhere'] },
  { args: ['verify', 'local:///nowhere', 'local:///nowhere'] },
  { args: ['export', 'local:///nowhere', '--image', '/nowhere/image'] },
  { args: ['import', 'local:///nowhere', '--image', '/nowhere/image'] },
])('$args starts from a few files', async ({ args }) => {
  const loaded = await modulesOf(args);
  const own = loaded.filter((url) => /^(?!.*node_modules).*\/dist\/.*\.js$/.test(url));
  expect(own.length).toBeGreaterThan(10);
  expect(own.length).toBeLessThan(30);
  expect(own.filter((url) => !url.includes('/dist/offline/'))).toEqual([]);
});
