import { expect, test } from 'vitest';

import { logExcerpt } from '../../remote/log-excerpt.ts';

test('the excerpt of a crash has its cause, and no stack frames', () => {
  const cause = '[ERROR] storage.raft.fsm: error="write vault.db: no space left on device"';
  const log = `${cause}
[INFO] something else
panic: failed to store data

goroutine 97 [running]:
github.com/hashicorp/vault/physical/raft.(*FSM).ApplyBatch(0xc003, {0xc004, 0x1, 0x40?})
\t/src/physical/raft/fsm.go:906 +0x9e5
created by github.com/hashicorp/raft.(*raftState).goFunc in goroutine 1
\t/src/state.go:150 +0x79
vault.service: Failed with result 'exit-code'.`.split('\n');
  expect(logExcerpt([...log, ...log].toReversed(), 2)).toEqual([cause, log[2], log.at(-1)]);
});
