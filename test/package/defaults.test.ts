/** Whoever leaves something of a policy out gets the same, however the migration is asked for. */
import { Command } from 'commander';
import { expect, test } from 'vitest';

import { migrationInput as inputOfCommand } from '../../cli/commands/start.ts';
import { addStartOptions } from '../../cli/program/start.ts';
import { migrationInput as inputOfRequest } from '../../client/migration-request.ts';
import { migrationDefaults } from '../../core/migration/migration-defaults.ts';
import { startMigrationSchema } from '../../schemas/http/migration.ts';

const replica = { cluster: 'kv', member: 'n1' };
const asked = { host: 'm1', source: 'local:///data/a', target: 'rocksdb:///data/b' };

test('a program, the command and the HTTP API have the same defaults', async () => {
  const command = addStartOptions(new Command());
  const options = Object.entries(asked).flatMap(([name, value]) => [`--${name}`, value]);
  command.parse(['kv/n1', ...options], { from: 'user' });
  const inputs = {
    program: inputOfRequest({ replica, ...asked }, 'test').policy,
    command: (await inputOfCommand('kv/n1', command.opts())).policy,
    api: startMigrationSchema.parse({ replica, ...asked }).policy,
  };
  expect(inputs).toEqual({
    program: migrationDefaults,
    command: migrationDefaults,
    api: migrationDefaults,
  });
});

test('a program may leave out part of a policy', () => {
  const given = { replica, ...asked, policy: { soakSeconds: 5 } };
  expect(inputOfRequest(given, 'test')).toMatchObject({
    policy: { ...migrationDefaults, soakSeconds: 5 },
    mode: null,
    standalone: null,
    requestedBy: 'test',
  });
});

test('a policy that does not fit is refused by its field', () => {
  const policy = { soakSeconds: -1 };
  expect(() => inputOfRequest({ replica, ...asked, policy }, 'test')).toThrow(
    /policy\.soakSeconds/,
  );
});
