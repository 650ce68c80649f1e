import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { machineContext, migrationInput, replica } from './machine-driver.ts';

const families = defaultFamilies();
const plainBraft = { schemes: ['local'] };
const ownName = `${replica.cluster}/${replica.member}`;

describe('a stopped replica whose process opens the target itself', () => {
  let root: string;

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), 'quorumshift-openable-'));
    await mkdir(join(root, 'data'));
  });

  afterAll(() => rm(root, { recursive: true }));

  async function finding(scheme: string, settings: object, mode: 'stopped' | 'live' = 'stopped') {
    const context = machineContext(nodeFileLayer, { root, families });
    const config = agentConfigSchema.parse({ ...context.config, ...settings });
    const source = families.expand(`local://${root}/data/a`);
    const target = families.expand(`${scheme}://${root}/data/b`);
    const input = { ...migrationInput('m1', { source, target }), mode };
    const { agentId } = context;
    const request = { contractVersion, agentId, replica, input };
    const { findings } = await preflight({ ...context, config }, request);
    return findings.find(({ check }) => check === 'target can be opened') ?? null;
  }

  it('is refused before it stops if the process cannot [ROLL-2]', async () => {
    expect(await finding('rocksdb', plainBraft)).toMatchObject({
      ok: false,
      measured: "the replica's process cannot open rocksdb",
      remedy: expect.stringContaining('storage host'),
    });
    expect(await finding('local', plainBraft)).toMatchObject({ ok: true });
  });

  it('may have schemes of its own; without any nothing is refused', async () => {
    const own = { ...plainBraft, replicas: { [ownName]: { schemes: ['local', 'rocksdb'] } } };
    expect(await finding('rocksdb', own)).toMatchObject({ ok: true });
    expect(await finding('rocksdb', {})).toBeNull();
  });

  it('is no matter of a live one, which its storage host opens', async () => {
    expect(await finding('rocksdb', plainBraft, 'live')).toBeNull();
  });
});
