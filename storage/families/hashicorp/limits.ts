/** What a Raft directory can hold: only a state of hashicorp/raft (FAM-10). */
import { fail } from '../../../core/errors.ts';
import type { FamilyLimits } from '../../contracts.ts';
import { isBuilt, LogFields, payloadProblem } from './log-payload.ts';
import type { StoreFormat } from './raft-store.ts';
import type { RaftUri } from './raft-uri.ts';
import { fieldsOf } from './snapshots/snapshot-meta.ts';
import { stateName } from './snapshots/state-file.ts';
import { storedMetaOf } from './stable-keys.ts';

/** @param uri without one, metadata is not checked, because that depends on its options */
export function limitsOf(format: StoreFormat, uri?: RaftUri): FamilyLimits {
  const family = format.name;
  return {
    minIndex: 1n,
    maxIndex: 2n ** 63n - 2n,
    maxPayloadBytes: format.maxPayloadBytes,
    noOpPayload: true,
    isGapless: format.isGapless,
    needsTimeFormat: format.needsTimeFormat === true && uri?.timeFormat === undefined,
    votedFor: () => null,
    path: (path) => (path === stateName ? null : `a snapshot has only the file ${stateName}`),
    form: {
      entries: (batch) => {
        if (isBuilt(batch)) return;
        const fields = new LogFields();
        for (let i = 0; i < batch.count; i += 1) {
          const problem = payloadProblem(batch, i, fields);
          if (problem === null) continue;
          const actual = `entry ${batch.firstIndex + BigInt(i)} ${problem}`;
          const limit = 'one that hashicorp/raft reads back unchanged';
          throw fail('limit.exceeded', { family, what: 'an entry', limit, actual });
        }
      },
      meta: (meta) => void (uri && storedMetaOf({ format, uri }, meta)),
      snapshot: (meta) => void fieldsOf(family, meta),
    },
  };
}
