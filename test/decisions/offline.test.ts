/** The decisions of a copy without a migration. stories.ts explains the tables. */

import { expect } from 'vitest';

import { discardFences } from '../../storage/binding/fences/discard-fence.ts';
import { copyOffline, type OfflineCopy } from '../../storage/binding/offline/offline-copy.ts';
import { discardImport } from '../../storage/binding/offline/offline-import.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { holdOpen } from '../host/support/hold-open.ts';
import { events, fileOf } from './events.ts';
import { families, Machine } from './machine.ts';
import {
  fails,
  fences,
  hasFile,
  hidesTarget,
  holds,
  leaves,
  refuses,
  succeeds,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

const where = { files, families };

function copy(m: Machine, more: Partial<OfflineCopy> = {}): Promise<unknown> {
  return copyOffline({
    source: m.source,
    target: { ...where, uris: m.target },
    force: false,
    during: (_, work) => work({}),
    ...more,
  });
}

const offline: Events = {
  ...events,
  'copy offline': (m) => copy(m),
  'force a copy': (m) => copy(m, { force: true }),
  'copy without snapshots': (m) =>
    copy(m, { target: { ...where, uris: { ...m.target, snapshot: '' } } }),
  'copy into the source': (m) =>
    copy(m, { target: { ...where, uris: families.expand(`local://${m.locate('source')}`) } }),
  'copy to a shared store': (m) =>
    copy(m, {
      target: {
        ...where,
        uris: { ...m.target, meta: `local-merged://${m.root}/data/votes`, groupId: 'g_0' },
      },
    }),
  'a copy is interrupted': (m) =>
    expect(
      copy(m, {
        during: (pass, work) => work(pass === 'verify' ? { signal: AbortSignal.abort() } : {}),
      }),
    ).rejects.toThrow('aborted'),
  'a node writes the source': (m) => holdOpen(fileOf(m, 'source', /log_inprogress/), 'r+'),
  'discard the copy': (m) => discardImport({ ...where, uris: m.target }),
  'discard its fences': (m) =>
    discardFences({ ...where, stateDir: `${m.root}/state`, uris: m.target }),
};

storiesOn((root) => new Machine(root, {}), offline)(
  'an offline copy opens only if it is whole and equal [BOOT-1] [BOOT-4] [EQ-3]',
  {
    'copy offline': holds('target', 9n),
    'copy offline, discard the copy, discard its fences': holds('target', 9n),
    'source is private, copy offline': hidesTarget,
    'copy without snapshots': refuses('uri.invalid', 'needs a snapshot URI'),
    'source loses its snapshot, copy without snapshots': succeeds,
    'copy into the source': refuses('uri.invalid', 'inside the other'),
    'copy to a shared store': refuses('uri.invalid', 'groups share'),
    'source gets a gap, copy offline': refuses('state.unsound'),
    'source gets a gap, force a copy': holds('target', 9n),
    'a node writes the source, copy offline': refuses('instance.locked'),
    'target starts empty, copy offline': refuses('instance.not-empty'),
    'target gets a foreign fence, copy offline': refuses('instance.fenced'),
    'target gets a foreign fence, discard the copy': refuses('instance.fenced'),
    'a copy is interrupted': fences('target', 'directory', 'import'),
    'a copy is interrupted, copy offline': holds('target', 9n),
    'a copy is interrupted, source is written, copy offline': [
      fails('copy.different'),
      leaves('old', 'new:import'),
    ],
    'a copy is interrupted, discard its fences': refuses('fence.needed', 'an import'),
    'a copy is interrupted, discard the copy': [leaves('old'), hasFile('new/raft/log', null)],
  },
);
