import { expect, test } from 'vitest';

import { verifyStore } from '../../control/audit/audit-verification.ts';
import { scheduleId } from '../../core/ids.ts';
import { missing } from '../setup/toolchain.ts';
import { appendMany, entry } from './audit-entries.ts';
import { alter, onBothDatabases, openAgain, tamper } from './open-store.ts';

onBothDatabases(missing('postgres'), (withStore) => {
  test('lines from several processes form one chain, and each id is written once [I18]', () =>
    withStore(async (store, controlDir) => {
      const other = await openAgain(controlDir);
      const first = await store.audit.append(entry('a', { role: 'admin' }));
      expect(first).toMatchObject({ seq: 1, role: 'admin', outcome: null });
      expect(await other.audit.append(entry('a'))).toEqual(first);
      const appends = Array.from({ length: 50 }, (_, i) =>
        (i % 2 === 0 ? store : other).audit.append(entry(`b${i}`)),
      );
      const seqs = (await Promise.all(appends)).map(({ seq }) => seq);
      expect(new Set(seqs).size).toBe(50);
      expect(await verifyStore(other)).toMatchObject({ ok: true, lines: 51 });
      await other.close();
    }));

  test('a different line with an id that is already used is refused, and nothing is written', () =>
    withStore(async (store) => {
      await store.audit.append(entry('a'));
      await expect(store.audit.append(entry('a', { reason: 'another' }))).rejects.toMatchObject({
        code: 'audit.conflict',
      });
      expect(await verifyStore(store)).toMatchObject({ ok: true, lines: 1 });
    }));

  test.each([
    "UPDATE audit SET by = 'mallory'",
    'DELETE FROM audit',
    'INSERT INTO audit SELECT * FROM audit WHERE seq = 1 ON CONFLICT DO NOTHING',
  ])('the database itself refuses: %s', (sql) =>
    withStore(async (store, controlDir) => {
      await appendMany(store, 3);
      expect(() => alter(controlDir, sql)).toThrow(/audit lines/);
    }),
  );

  test.each([
    ['a line altered', "UPDATE audit SET reason = 'none' WHERE seq = 4", 'line 4: its content'],
    ['digests altered', "UPDATE audit SET digests = 'x' WHERE seq = 4", 'line 4: its content'],
    [
      'a time altered',
      "UPDATE audit SET at = '2020-01-01T00:00:00.000Z' WHERE seq = 1",
      'line 1: its content',
    ],
    ['a line removed', 'DELETE FROM audit WHERE seq = 4', 'line 4: it is numbered 5'],
    [
      'a line removed, the others renumbered',
      'DELETE FROM audit WHERE seq = 4; UPDATE audit SET seq = seq - 1 WHERE seq > 4',
      'line 4: it does not follow',
    ],
    ['the first lines removed', 'DELETE FROM audit WHERE seq < 3', 'line 1: it is numbered 3'],
    ['the end cut off', 'DELETE FROM audit WHERE seq > 7', 'ends with line 7, but'],
    ['everything cut off', 'DELETE FROM audit', 'ends with line 0, but'],
  ])('verification finds and names %s', (_what, sql, says) =>
    withStore(async (store, controlDir) => {
      await appendMany(store, 10);
      expect(await verifyStore(store)).toMatchObject({ ok: true, lines: 10 });
      tamper(controlDir, sql);
      const verdict = await verifyStore(store);
      expect(verdict).toMatchObject({ ok: false, problem: expect.stringContaining(says) });
    }),
  );

  test('verification continues after a fault, and names every fault', () =>
    withStore(async (store, controlDir) => {
      await appendMany(store, 30);
      const sql =
        "UPDATE audit SET reason = 'x' WHERE seq IN (4, 9); DELETE FROM audit WHERE seq = 20";
      tamper(controlDir, sql);
      const { lines, problem } = await verifyStore(store);
      expect(lines).toBe(3);
      expect(problem?.match(/line \d+: .{10}/g)).toEqual([
        'line 4: its conten',
        'line 9: its conten',
        'line 20: it is numb',
      ]);
    }));

  test('any text is hashed as it is stored, and written once', () =>
    withStore(async (store) => {
      const texts = [
        'half \u{d83d}',
        '\u{de00}\u{d83d}',
        'a\0b',
        '\0',
        'whole \u{1f600}',
        '\u{fffd}',
      ];
      for (const [i, reason] of texts.entries()) {
        const given = entry(`e${i}`, { reason, by: reason, outcome: reason, digests: [reason] });
        const line = await store.audit.append(given);
        expect(await store.audit.append(given)).toEqual(line);
      }
      expect(await verifyStore(store)).toMatchObject({ ok: true, lines: 6, explained: [] });
    }));

  test('lines are listed in pages, and filtered by actor, action, subject and time', () =>
    withStore(async (store) => {
      await store.audit.append(entry('1'));
      await store.audit.append(entry('2', { subject: 'replica/kv/n1', by: 'bob' }));
      await store.audit.append(entry('3', { subject: 'replica/kv2/n1', action: 'stop' }));
      const ids = async (request: object) =>
        (await store.audit.page({ limit: 10, ...request })).map(({ id }) => id);
      expect(await ids({})).toEqual(['1', '2', '3']);
      expect(await ids({ newestFirst: true, limit: 2 })).toEqual(['3', '2']);
      expect(await ids({ newestFirst: true, after: 2 })).toEqual(['1']);
      expect(await ids({ subject: 'replica/kv' })).toEqual(['2']);
      expect(await ids({ by: 'alice', action: 'stop' })).toEqual(['3']);
      expect(await ids({ until: '2020' })).toEqual([]);
      expect(await ids({ since: '2020' })).toHaveLength(3);
      await store.audit.append(
        entry('4', { subject: scheduleId('kv2'), action: 'schedule.put', by: 'bob@m1' }),
      );
      expect(await ids({ subject: 'kv2' })).toEqual(['3', '4']);
      expect(await ids({ subject: 'kv/n1' })).toEqual(['2']);
      expect(await ids({ by: 'bob' })).toEqual(['2', '4']);
      expect(await ids({ by: 'bo' })).toEqual([]);
      expect(await ids({ action: 'schedule' })).toEqual(['4']);
    }));
});
