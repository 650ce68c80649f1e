import { describe, expect, test } from 'vitest';

import { localText } from '../../cli/text/record-text.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { bindingRecordSchema } from '../../schemas/binding-record.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';

const families = defaultFamilies();
const token = { lease: 0, step: 0, attempt: 0 };

describe('an instance is shown in the form that commands accept', () => {
  test.each(['local:///data/a', 'rocksdb:///data/b c', 'sqlite:///data/log'])(
    'for the short URI %s',
    (uri) => {
      const primary = { uris: families.expand(uri), parkedTag: null };
      const record = bindingRecordSchema.parse({
        format: 'quorumshift-binding/1',
        replica: { cluster: 'kv', member: 'n1' },
        revision: 1,
        generation: 1,
        lease: 0,
        token,
        primary,
        migration: null,
        lastEnded: null,
      });
      expect(localText(record, { served: null })).toContain(`${uri} (at its path)`);
    },
  );

  test('by its log URI, if its three locations have no short URI', () => {
    const uris = { ...families.expand('local:///data/a'), log: 'local:///ssd/log' };
    expect(instanceText(uris)).toBe('local:///ssd/log');
    expect(instanceText({ ...families.expand('local:///data/a'), groupId: 'g_0' })).toBe(
      'local:///data/a/log',
    );
  });
});
