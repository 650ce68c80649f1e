/** A stop and a start count only by their effect. stories.ts explains the tables. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { access } from 'node:fs/promises';

import { expect } from 'vitest';

import type { AgentContext } from '../../activities/agent-context.ts';
import type { Supervision } from '../../activities/server/site.ts';
import { lookAtNode } from '../../activities/server/started-node.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';
import { rescueReplica } from '../../worker/recovery/rescue.ts';
import { replica } from '../activities/steps/machine-driver.ts';
import { events, lock, put } from './events.ts';
import { Machine } from './machine.ts';
import {
  all,
  fails,
  goesTo,
  recordsNothing,
  refuses,
  rejects,
  stating,
  succeeds,
  type Check,
} from './outcomes.ts';
import { storiesOn, type Events } from './stories.ts';

/** A machine whose systemd unit is simulated. */
class UnitMachine extends Machine {
  fault: 'stray' | 'loop' | 'inactive' | 'other log' | 'other setting' | null = null;

  override get context(): AgentContext {
    const stray = async () =>
      this.fault === 'stray' ? { pid: 7, state: 'u is failed', command: 'kill 7' } : null;
    const supervision: Supervision = {
      beforeStop: async () => stray,
      stray,
      untilLooping: async (_node, signal) => {
        if (this.fault !== 'loop') await once(signal, 'abort');
        return 'u restarts in a loop';
      },
      untilActive: async () => (this.fault === 'inactive' ? 'u is inactive' : null),
      foresee: async () => (this.fault === 'other setting' ? ['data_dir is another'] : []),
      hasServer: async () => false,
      otherLog: async () => (this.fault === 'other log' ? '/elsewhere/raft/raft.db' : null),
      serverId: async () => undefined,
    };
    const sites = { find: async () => null, startUnits: async () => [], supervision };
    return { ...super.context, sites };
  }
}

const having = (fault: UnitMachine['fault']) => (machine: UnitMachine) =>
  Object.assign(machine, { fault, hasOtherState: true });

const whileUp = (m: Machine): string => `${m.root}/up`;

/** The node answers from its start hook until its stop hook. */
const answering = (view: Partial<RaftView>) => (m: Machine) => {
  m.hasOtherState = true;
  const usual = { role: 'follower', term: '2', leader: null, changePending: false } as const;
  const indexes = { commitIndex: '9', appliedIndex: '9', lastIndex: '9' };
  m.memberAdapter = () => ({
    view: async () => {
      await access(whileUp(m));
      return { ...usual, ...indexes, members: [], raftId: 'a', ...view };
    },
    transferLeadership: null,
  });
};

const ownEvents: Events<UnitMachine> = {
  ...events,
  'a node': (m) => {
    put(whileUp(m), '');
    m.world.hooks = {
      stop: { exec: ['rm', '-f', whileUp(m)] },
      start: { exec: ['touch', whileUp(m)] },
      probe: { exec: ['true'] },
    };
    answering({})(m);
  },
  'it has another id': answering({ raftId: 'b' }),
  'it is empty': answering({ commitIndex: '0', appliedIndex: '0', lastIndex: '0' }),
  'it has no adapter': (m) => (m.memberAdapter = () => null),
  'its stop does nothing': ({ world }) => (world.hooks['stop'] = { exec: ['true'] }),
  'its setting is another': having('other setting'),
  'it opens another log': having('other log'),
  'it locks the target': (m) => lock(m, `${m.disk('target')}/raft/raft.db`),
  'a look after its probe': async (m) => {
    const look = {
      node: { replica, uris: m.target },
      former: { fellSilent: true },
      serves: true,
    } as const;
    const verdict = await lookAtNode(m.context, look);
    if ('wrong' in verdict) throw new Error(verdict.wrong);
  },
  rescue: (m) => rescueReplica(m.context, replica),
  'it is repaired': having(null),
  'the start hangs': (m) => (m.world.hooks['start'] = { exec: ['sleep', 'infinity'] }),
  'the server outlives its unit': having('stray'),
  'the process is ended': having(null),
  'the unit loops': having('loop'),
  'the unit is inactive': having('inactive'),
  'the probe hangs': ({ world }) => (world.hooks['probe'] = { exec: ['sleep', 'infinity'] }),
};

const stories = storiesOn((root) => new UnitMachine(root, {}), ownEvents);
const inPlace = storiesOn(
  (root) => new UnitMachine(root, { from: 'boltdb', to: 'wal', isInPlace: true }),
  ownEvents,
);
const locking = storiesOn(
  (root) => new UnitMachine(root, { from: 'boltdb', to: 'boltdb' }),
  ownEvents,
);

const stillRuns = refuses('site.still-running', 'process 7');

stories('a stop fails if it leaves the server running [SITE-13]', {
  'at stop, the server outlives its unit, stop': [fails('site.still-running'), recordsNothing],
  'at stop, the server outlives its unit, stop fails, the process is ended, stop': goesTo('fence'),
  'at soak, rollback, the server outlives its unit, rollback-stop': stillRuns,
});

stories('a start fails unless the systemd unit confirms it [SITE-14]', {
  'at stop, rollback, at start-back, the server outlives its unit, start-back': stillRuns,
  'at stop, rollback, at probe-back, the server outlives its unit, probe-back': stillRuns,
  'at stop, rollback, at probe-back, the unit is inactive, probe-back': fails(
    'hook.failed',
    'u is inactive',
  ),
  'at stop, rollback, probe-back': succeeds,
  'at probe, the probe hangs, the unit loops, probe': fails('hook.failed', 'in a loop'),
});

const isUp = (expected: boolean): Check =>
  stating(expected ? 'leaves the node up' : 'stops the node', ({ machine }) =>
    expect(existsSync(whileUp(machine))).toBe(expected),
  );

const stops = (text: string): Check =>
  all(refuses('start.wrong-state', `${text}. The agent has stopped it`), isUp(false));

const otherId = 'it has the id "b", but had "a" before its stop';
const otherLog = 'its process has opened /elsewhere/raft/raft.db';

stories('a node that restarts with another identity or log is stopped [SITE-18]', {
  'a node, at start, it has another id, start': stops(otherId),
  'a node, at probe, it has another id, the probe hangs, probe': stops(otherId),
  'a node, at start, it opens another log, the start hangs, start': stops(otherLog),
  'a node, at probe, it opens another log, probe is broken, probe': stops(otherLog),
  'a node, at probe, it is empty, probe': stops('ends at 0, although it had committed 9'),
  'a node, at copy, rollback, at start-back, it has another id, start-back': stops(otherId),
  'a node, stop is killed, rollback, at probe-back, it opens another log, probe-back':
    stops(otherLog),
  'a node, at probe, it has another id, stop is broken, probe': [
    fails('start.wrong-state', 'Stop it at once'),
    isUp(true),
  ],
});

stories('a rescue stops a node that opens the wrong log [SITE-18]', {
  'a node, at start, it opens another log, rescue': [
    fails('recovery.stopped', otherLog),
    isUp(false),
  ],
  'a node, at start, it opens another log, start fails, rescue': [
    refuses('start.not-repeated'),
    isUp(false),
  ],
  'a node, at start, it opens another log, start fails, it is repaired, rollback, at start-back, rescue':
    [succeeds, isUp(true)],
});

stories('a started node is not stopped without evidence of a wrong state [SITE-18]', {
  'a node, at start, its setting is another, start': [succeeds, isUp(true)],
  'a node, at start, it is empty, start': [succeeds, isUp(true)],
  'a node, at probe, it is empty, node runs, probe': [succeeds, isUp(true)],
  'a node, its stop does nothing, at probe, it has another id, probe': [succeeds, isUp(true)],
  'a node, at stop, rollback, it opens another log, probe-back': [succeeds, isUp(true)],
  'a node, at probe, target loses its stamp, it has another id, probe': [succeeds, isUp(true)],
});

stories('a probe records what it has seen [SITE-18]', {
  probe: goesTo('soak', { seen: 'nothing' }),
  'a node, probe': goesTo('soak', { seen: 'node' }),
  'a node, it has no adapter, at probe, node runs, probe': goesTo('soak', { seen: 'copy' }),
  'a node, at probe, node runs, probe': goesTo('soak', { seen: 'member' }),
  'at copy, rollback, probe-back': goesTo('ended', { seen: 'nothing' }),
});

const isNotStarted = all(refuses('start.wrong-state', 'another. It was not started'), isUp(false));

inPlace('a node is not started if its configuration changed while it was down [SITE-18]', {
  'a node, at start, its setting is another, start': isNotStarted,
  'a node, at copy, rollback, at start-back, its setting is another, start-back': isNotStarted,
  // The configuration that the agent read did not match the running server either.
  'a node, its setting is another, start': [succeeds, isUp(true)],
});

locking('a node on BoltDB must lock its log once it serves [SITE-18]', {
  'a node, at probe, it locks the target, probe': goesTo('soak', { seen: 'member' }),
  'a node, at start, start': [succeeds, isUp(true)],
  'a node, at probe, a look after its probe': rejects('it answers, but no process has that copy'),
});
