import { cp, mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { requireStorage } from '../../../host/handover/handover.ts';
import type { RegisterResponse, StorageHostClient } from '../../../host/proto/gen/storage_host.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import { recordStoreOf } from '../../activities/steps/machine-invariants.ts';
import { makeHostPlace, type HostPlace } from '../support/host-process.ts';
import { appendMessage, called, codeOf, openReplica, replica } from '../support/host-session.ts';
import { Operator, replica as command, started } from '../support/hosts-of-a-test.ts';
import { OwnStorageProcess } from '../support/own-storage-process.ts';

const schemes = ['local', 'rocksdb', 'sqlite'];

const makePlace = () => makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));

/** A node that works through the host: it starts, appends up to `last`, and stops. */
async function runOnHost(client: StorageHostClient, uri: string | null, last = 0n) {
  const name = replica('n1');
  if (uri !== null) {
    const request = { replica: name, uri, uris: undefined, create: true, client: 'test' };
    await called<RegisterResponse>((answer) => client.register(request, answer));
  }
  const { epoch, state } = await openReplica(client, 'n1');
  const found = state?.lastIndex ?? 0n;
  if (last > found) {
    const mutation = appendMessage(found, entriesOf(found + 1n, last));
    const request = { replica: name, epoch, sequence: 1n, mutation };
    await called<object>((answer) => client.writeOne(request, answer));
  }
  await called<object>((answer) => client.closeSession({ replica: name, epoch }, answer));
  return found;
}

async function lastEvent({ directory }: HostPlace) {
  return (await readJournal(files, `${directory}/state/replicas/kv/n1/journal.jsonl`)).at(-1);
}

describe('a node that opens its storage itself [CUT-14]', () => {
  /** It has written five entries in data/n1, and has stopped. */
  async function afterFirstRun() {
    const place = await makePlace();
    const host = await started(place);
    const run = async (data: string, last = 0n) => {
      const raft = OwnStorageProcess.in(place, host.client, data);
      try {
        await raft.start();
        const found = raft.lastIndex;
        if (last > 0n) await raft.append(last);
        return found;
      } finally {
        await raft.end();
      }
    };
    await run('n1', 5n);
    await run('n1');
    const at = (name: string) => join(place.directory, 'data', name);
    return { place, host, run, at, operator: new Operator(place) };
  }

  test.each([false, true])('follows its directory (released before: %s)', async (isReleased) => {
    const { place, run, at, operator } = await afterFirstRun();
    if (isReleased) await operator.release();
    await rename(at('n1'), at('new'));
    expect(await run('new', 6n)).toBe(5n);
    expect(await readdir(at(''))).toEqual(['new']);
    expect(await lastEvent(place)).toMatchObject({ event: 'move' });
    await rename(at('new'), at('n1'));
    expect(await run('n1')).toBe(6n);
    await operator.mirror(`sqlite://${at('mirror')}`);
    expect((await operator.prove()).lastIndex).toBe(6n);
  });

  test('is refused while the disk of its vote is missing', async () => {
    const place = await makePlace();
    const at = (name: string) => join(place.directory, 'data', name);
    const [logUri, metaUri] = [`local://${at('n1/log')}`, `local://${at('votes/n1')}`];
    const uris = { log: logUri, meta: metaUri, snapshot: '' };
    await (await defaultFamilies().open(uris, 'create', { files })).close();
    const store = recordStoreOf(files, place.directory);
    const hands = { store, families: defaultFamilies() };
    await requireStorage(hands, uris);
    await rename(at('votes'), at('unmounted'));
    await expect(requireStorage(hands, uris)).rejects.toThrow(/votes\/n1 is missing/);
  });

  test('returns from a mistyped directory as the error says', async () => {
    const { run, at } = await afterFirstRun();
    await cp(at('n1'), at('right'), { recursive: true });
    await expect(run('right')).rejects.toThrow('was a mistake, move its directories aside');
    await rename(at('n1'), at('aside'));
    expect(await run('right')).toBe(5n);
  });

  test('is refused at a copy, and outside of the roots', async () => {
    const { run, at } = await afterFirstRun();
    await cp(at('n1'), at('copy'), { recursive: true });
    await expect(run('copy')).rejects.toThrow(/copy: .* at \S+n1, and both locations have state/);
    await rename(at('n1'), at('../outside'));
    expect(await run('../outside').catch(codeOf)).toBe('path.not-allowed');
  });

  test('is refused if it was moved behind the fences of its host, until it is moved back and released', async () => {
    const { run, at, operator } = await afterFirstRun();
    await operator.mirror(`sqlite://${at('mirror')}`);
    await operator.drop();
    await rename(at('n1'), at('new'));
    expect(await run('new').catch(codeOf)).toBe('replica.other-location');
    expect(await run('n1').catch(codeOf)).toBe('replica.storage-lost');
    await expect(operator.release()).rejects.toMatchObject({ code: 'replica.storage-lost' });
    expect(await readdir(at(''))).toEqual(['new']);
    await rename(at('new'), at('n1'));
    await operator.release();
    await rename(at('n1'), at('new'));
    expect(await run('new')).toBe(5n);
  });

  test('does not pass its log to a new node of its name, also after a release', async () => {
    const { run, at, operator } = await afterFirstRun();
    await expect(run('other')).rejects.toThrow(/other: it is registered at \S+n1,/);
    await operator.release();
    expect(await run('other').catch(codeOf)).toBe('replica.other-location');
    // The data of a released replica belongs to another program.
    expect(await operator.delete()).toEqual([expect.stringContaining('n1 was kept')]);
    expect(await readdir(at('n1/log'))).toContain('log_meta');
    expect(await run('other')).toBe(0n);
  });

  test('is refused without its disk, and starts empty only after "replica delete" [CUT-13]', async () => {
    const { place, run, at, operator } = await afterFirstRun();
    await rename(at(''), at('../unmounted'));
    await mkdir(at(''));
    await expect(run('n1')).rejects.toThrow(`${at('n1/log')} is missing or empty`);
    const mirrored = operator.mirror(`sqlite://${at('mirror')}`);
    await expect(mirrored).rejects.toMatchObject({ code: 'replica.storage-lost' });
    expect(await readdir(at(''))).toEqual([]);
    await rename(at('../unmounted'), at(''));
    expect(await run('n1')).toBe(5n);

    await rm(at('n1'), { recursive: true });
    const { answer } = await command(place, 'delete', 'kv/n1', '--reason', 'wiped', '--yes');
    expect(answer['kept']).toEqual([expect.stringContaining('nothing was deleted there')]);
    expect(await lastEvent(place)).toMatchObject({ event: 'forget', reason: 'wiped' });
    expect(await run('n1')).toBe(0n);
  });

  test('does not get an older copy of what its host has acknowledged [CUT-12]', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const [data, backup] = [`${place.directory}/data/n1`, `${place.directory}/backup`];
    await runOnHost(client, `local://${data}`, 3n);
    await cp(data, backup, { recursive: true });
    await runOnHost(client, `local://${data}`, 9n);
    await cp(backup, data, { recursive: true });
    const raft = OwnStorageProcess.in(place, client);
    expect(await raft.start().catch(codeOf)).toBe('pair.below-watermark');
    await new Operator(place).release();
    await raft.start();
    expect(raft.lastIndex).toBe(3n);
    await raft.end();
  });
});

describe.each(schemes)('a node whose host has its storage, on %s [CUT-14]', (scheme) => {
  test('registered: is refused at another location and without its disk, and follows a move after a release', async () => {
    const place = await makePlace();
    const { client } = await started(place);
    const at = (name: string) => join(place.directory, 'data', name);
    const run = (name: string, last?: bigint) => runOnHost(client, `${scheme}://${at(name)}`, last);
    await run('n1', 5n);
    expect(await run('other').catch(codeOf)).toBe('replica.other-location');
    await rename(at('n1'), at('new'));
    expect(await run('new').catch(codeOf)).toBe('replica.other-location');
    expect(await run('n1').catch(codeOf)).toBe('instance.missing');
    expect(await run('n1').catch(codeOf)).toBe('instance.missing');
    expect(await readdir(at(''))).toEqual(['new']);
    await new Operator(place).release();
    expect(await run('new')).toBe(5n);
  });

  test('configured with "create": is not created again after a wipe, until it is deleted', async () => {
    const place = await makeHostPlace({ n1: scheme });
    let host = await started(place);
    const restart = async () => {
      await host.end('SIGKILL');
      host = await started(place);
    };
    const operator = new Operator(place);
    await runOnHost(host.client, null, 5n);
    // It leaves a stamp beside the directory.
    await operator.mirror(`sqlite://${place.directory}/mirror`);
    await operator.drop();
    const first = join(place.directory, scheme === 'local' ? 'n1/log' : 'n1');
    await rm(first, { recursive: true });
    await mkdir(first);
    await restart();
    expect(await runOnHost(host.client, null).catch(codeOf)).toBe('instance.missing');
    expect(await readdir(first)).toEqual([]);
    await operator.delete();
    await restart();
    expect(await runOnHost(host.client, null, 2n)).toBe(0n);
    await restart();
    expect(await runOnHost(host.client, null)).toBe(2n);
  });
});
