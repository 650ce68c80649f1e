/** A real service is migrated while it runs, between every two families of the registry. */
import { readFileSync, watch } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { beforeAll, describe, expect, test } from 'vitest';

import { hasCode } from '../../../core/errors.ts';
import { writerPauses } from '../../../core/view/replica-steps.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { sideFilesOf } from '../../../storage/side-files.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { formats, opened, oracle } from '../../storage/families/hashicorp/raft-directories.ts';
import { durablePairs } from './durable-pairs.ts';
import { buildService, SingleVoter } from './single-voter.ts';
import { LiveSteps } from './live-steps.ts';

const families = defaultFamilies();

function refusalOf(name: string): object {
  return { code: 'instance.stray-file', message: expect.stringContaining(`/${name}"`) };
}

/** How often the writers were held since the storage host started, except to take a cut. */
async function pauseCounts(service: SingleVoter): Promise<Record<string, number>> {
  const held = (await service.show()).pauses?.totals.filter(({ reason }) => reason !== 'cut') ?? [];
  return Object.fromEntries(held.map(({ reason, count }) => [reason, count]));
}

/** Copies a log of 16 MiB under appends. Returns how many times its size was read for that. */
async function copyLongLog(service: SingleVoter, steps: LiveSteps): Promise<number> {
  for (let i = 0; i < 16; i += 1) {
    const written = await Promise.all(Array.from({ length: 16 }, () => service.writeBallast()));
    expect(written).not.toContain(false);
  }
  const before = await service.bytesRead();
  service.writesNonstop = true;
  await steps.runTo('validate');
  service.writesNonstop = false;
  return ((await service.bytesRead()) - before) / (16 * 1024 * 1024);
}

/** Kills the node and its storage host as soon as the journal announces the cutover. */
async function killAtCutover(service: SingleVoter, steps: LiveSteps): Promise<void> {
  const journal = join(service.place.directory, 'state/replicas/kv/n1/journal.jsonl');
  const watcher = watch(journal);
  const killed = new Promise<void>((done) => {
    watcher.on('change', () => {
      if (!readFileSync(journal, 'utf8').includes('"event":"cutover"')) return;
      watcher.close();
      done(service.kill());
    });
  });
  await steps.runTo('probe').catch((error: unknown) => {
    if (!hasCode(error, 'host.unreachable')) throw error;
  });
  await killed;
}

describe.skipIf(missing('go'))('a running service', () => {
  beforeAll(buildService, 600_000);

  test.for(durablePairs)(
    'moves from $source.name to $target.name with every write and its own files, through a kill and a rollback [FAM-4] [CUT-7] [CUT-23] [DUAL-10] [I1]',
    { timeout: timeLimits.journey },
    async (pair) => {
      const service = await SingleVoter.start(pair.source.name);
      const home = service.dataDirectory;
      const source = `${pair.source.name}://${home}`;
      const target = `${pair.target.name}://${service.place.directory}/b`;
      const [logDirectory = ''] = ownPaths(families, families.expand(source));
      const carriesFiles = pair.source.guardNames !== undefined;
      const losesHome = logDirectory === home && !carriesFiles;
      const nodeId = (): string => join(service.dataDirectory, 'node-id');

      const first = new LiveSteps(service.place, { source, target });
      const warned = (await first.plan()).map(({ check, ok }) => ({ check, ok }));
      // The storage host has created this log, so no entry shows a program's time format.
      const expected = [
        ...(losesHome ? ['data directory'] : []),
        ...(pair.target.name === 'boltdb' ? ['time format'] : []),
      ];
      expect(new Set(warned)).toEqual(new Set(expected.map((check) => ({ check, ok: true }))));
      const reads = await copyLongLog(service, first);
      // The source once, a target up to twice when it is opened, and each format's overhead.
      // Looking for the unknown time format of a raft.db takes one more pass.
      expect(reads).toBeLessThan(pair.target.name === 'boltdb' ? 7 : 6);
      service.takesSnapshots = true;
      await expect.poll(async () => (await service.show()).firstIndex).toBeGreaterThan(256n);

      await writeFile(nodeId(), 'first');
      const refusal = await first.runTo('swap').catch((error: unknown) => error);
      expect(refusal).toEqual(
        losesHome ? expect.objectContaining(refusalOf('node-id')) : undefined,
      );
      if (losesHome) {
        service.dataDirectory = `${home}-own`;
        await mkdir(service.dataDirectory);
        await rename(join(home, 'node-id'), nodeId());
        await first.runTo('swap');
      }
      expect(await pauseCounts(service)).toEqual({ join: 1 });

      await killAtCutover(service, first);
      await service.expectAllAfterRestart();
      await first.runTo('soak');
      await first.rollBack();
      await first.runTo('ended');
      expect(await pauseCounts(service)).not.toHaveProperty('check');
      expect(await first.record()).toMatchObject({
        primary: { uris: families.expand(source) },
        former: null,
      });

      const second = new LiveSteps(service.place, { id: 'm2', source, target, deleteSource: true });
      await second.runTo('soak');
      expect(await pauseCounts(service)).not.toHaveProperty('check');
      const reported = writerPauses((await second.record())?.migration?.results ?? []);
      expect(reported.map(({ at }) => at)).toEqual(['step mirror', 'step validate', 'cutover']);

      const backup = join(logDirectory, 'raft.db.bak');
      await writeFile(backup, Buffer.alloc(100_000));
      await writeFile(nodeId(), 'in the soak');
      await service.expectAllAfterRestart();
      expect(await readFile(nodeId(), 'utf8')).toBe('in the soak');
      await expect(second.runTo('ended')).rejects.toMatchObject(refusalOf('raft.db.bak'));
      expect(await second.record()).toMatchObject({
        migration: { phase: 'soak' },
        mirror: { stage: 'dual' },
      });
      await rm(backup);
      await writeFile(nodeId(), 'last');
      await second.runTo('ended');
      expect(await pauseCounts(service)).toEqual({ detach: 1 });
      expect((await second.record())?.lastEnded?.last.info).toMatchObject({
        source: 'deleted',
        ...(losesHome && { warning: expect.stringContaining('another data directory') }),
      });

      await service.expectAllAfterRestart();
      expect(await readFile(nodeId(), 'utf8')).toBe('last');
      await service.kill();
      const { meta } = await opened(target, (instance) => instance.state());
      expect(meta.term).toBeGreaterThan(4n);
      expect(sideFilesOf(meta).get('node-id')?.toString()).toBe(carriesFiles ? 'last' : undefined);
      await expect(opened(source, () => {})).rejects.toMatchObject({ code: 'instance.fenced' });
      for (const library of carriesFiles ? formats : []) {
        await expect(oracle('fill', library, home, 1, 1)).rejects.toThrow(
          /invalid database|not a directory/,
        );
      }
    },
  );
});
