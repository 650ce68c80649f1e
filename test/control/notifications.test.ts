import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { NoticeSender } from '../../control/notifications/notification-sender.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { controlConfigSchema } from '../../schemas/control-config.ts';
import type { NotifyConfig } from '../../schemas/receivers.ts';
import { eventually } from '../e2e/support/migration-environment.ts';
import { withStore } from './open-store.ts';

const notice = { kind: 'failed', subject: 'cluster/kv', text: 'n2: the probe failed' };

/** Runs a sender with the configuration `given` during `work`, which gets the sender's log. */
async function sending(
  store: ControlStore,
  given: object,
  work: (log: readonly string[]) => Promise<void>,
): Promise<void> {
  const log: string[] = [];
  const { notify } = controlConfigSchema.parse({ notify: given });
  const controlDir = mkdtempSync(join(tmpdir(), 'notices-'));
  onTestFinished(() => rmSync(controlDir, { recursive: true }));
  const sender = new NoticeSender({
    store,
    notify: notify as NotifyConfig,
    controlDir,
    log: (line) => log.push(line),
  });
  sender.start();
  try {
    await work(log);
  } finally {
    await sender.stop();
  }
}

/** Starts a webhook that responds with these statuses, and then with 204. */
async function webhook(
  answers: number[],
  work: (url: string, got: readonly unknown[]) => Promise<void>,
): Promise<void> {
  const got: unknown[] = [];
  const server: Server = createServer((request, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (text: string) => (body += text));
    request.on('end', () => {
      got.push(JSON.parse(body));
      response.writeHead(answers.shift() ?? 204).end();
    });
  });
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : 0;
  try {
    await work(`http://127.0.0.1:${port}/hook`, got);
  } finally {
    server.close();
  }
}

describe('notifications', () => {
  test('a user’s text in a notification cannot mention a channel, disguise a link or control a terminal [OPS-18]', () =>
    withStore((store) =>
      webhook([], async (url, got) => {
        const own = 'ann@here.example says: quorumshift status <replica>';
        const text = `${own} \u001b[2J\r\n\u202e<!channel> <@U1> @all <https://a|b> [b](https://a)`;
        await store.notices.put({ ...notice, id: 'a', text });
        await sending(store, { webhook: url }, async () => {
          await eventually('it arrives', async () => got.length > 0);
        });
        expect(got).toMatchObject([
          {
            text: `${own} \ufffd[2J \ufffd< !channel> < @U1> @ all < https://a|b> [b] (https://a)`,
          },
        ]);
      }),
    ));

  test('each notification reaches the notification hook once, on its standard input', () =>
    withStore(async (store, controlDir) => {
      const file = join(controlDir, 'got');
      await store.notices.put({ ...notice, id: 'a' });
      await store.notices.put({ ...notice, id: 'a' });
      await sending(store, { exec: ['sh', '-c', `cat >> ${file}`] }, async (log) => {
        await store.notices.put({ ...notice, id: 'b' });
        const lines = await eventually('both', async () => {
          const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
          return text.split('\n').length === 3 && text.trim().split('\n');
        });
        const told = lines.map((line): unknown => JSON.parse(line));
        expect(told).toMatchObject([
          { ...notice, id: 'a' },
          { ...notice, id: 'b' },
        ]);
        expect(log).toEqual([]);
      });
    }));

  test('the notification hook inherits its own variables, but not Quorumshift’s credentials', () =>
    withStore(async (store) => {
      const names = ['TEMPORAL_API_KEY', 'QUORUMSHIFT_API_TOKEN', 'PGSSLPASSWORD', 'PAGER_TOKEN'];
      for (const name of names) process.env[name] = name;
      onTestFinished(() => names.forEach((name) => delete process.env[name]));
      await store.notices.put({ ...notice, id: 'a' });
      const script = `echo "[$${names.join('$')}]" >&2; exit 1`;
      await sending(store, { exec: ['sh', '-c', script], showOutput: true }, async (log) => {
        await expect.poll(() => log[0]).toContain('[PAGER_TOKEN]');
      });
    }));

  test('a notification that a webhook rejects is retried until accepted, even by another sender', () =>
    withStore((store) =>
      webhook([500, 503], async (webhookUrl, got) => {
        await store.notices.put({ ...notice, id: 'a' });
        await sending(store, { webhook: webhookUrl }, async (log) => {
          await eventually('a first refusal', async () => log.length >= 1);
        });
        await sending(store, { webhook: webhookUrl }, async () => {
          await eventually('the third try', async () => got.length === 3);
        });
        expect(got).toMatchObject([notice, notice, notice]);
        expect(await store.notices.take()).toBeNull();
      }),
    ));

  test.each([
    [
      'that fails',
      ['sh', '-c', 'echo no route >&2; exit 3'],
      /exit code 3; to see its output, run .*notify.log/,
    ],
    ['that hangs', ['sh', '-c', 'sleep 60 & wait'], /did not exit within 3000 ms/],
    ['that does not exist', ['/no/such/hook'], /ENOENT/],
  ])('a notification hook %s is logged, and the next one is still tried', (_what, exec, says) =>
    withStore(async (store) => {
      await store.notices.put({ ...notice, id: 'a' });
      await store.notices.put({ ...notice, id: 'b' });
      await sending(store, { exec, timeoutSeconds: 3 }, async (log) => {
        await eventually('both failures', async () => log.length >= 2);
        expect(log[0]).toMatch(
          /^the notification about cluster\/kv was not delivered \(retrying in 1 s\): /,
        );
        expect(log[0]).toMatch(says);
      });
    }),
  );
});
