/**
 * Whether systemd would count the server's next start as a success (SITE-14). With `Type=notify`,
 * it kills a server that has not reported its readiness within `TimeoutStartSec`.
 *
 * Nomad and Vault report it from 1.8 on, and OpenBao always, without waiting for a leader or for
 * an unsealing. Consul reports it only after a join that it was configured or asked to make, and
 * not when it finds its peers in its own snapshot.
 */
import { isAtLeast, programs, type Version } from '../../core/raft/programs.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { commandsText } from './find-server.ts';
import type { Started } from './required-files.ts';
import { unreadText } from './server-config.ts';
import type { Unit } from './systemd.ts';
import { unitVariables } from './unit-checks.ts';

const notifiesSince: Version = [1, 8];

/** `retry_join_wan` and an empty list do not count. */
const joining = /\b(retry|start)_join\\?"?\s*[=:]\s*\[?\s*\\?"|\s--?(retry-)?join[\s=]/;

/** @throws Obstacle */
export async function requireStartNotice(
  server: Started & { readonly unit: Unit },
): Promise<string | Warning> {
  const { program, unit, running, config, askVersion } = server;
  const type = `Type=${unit.value('Type')}`;
  if (!type.startsWith('Type=notify')) return `it has ${type}`;
  if (program === null || running === null)
    return uncheckable('whether the server notifies systemd');
  const withoutNotice = `set Type=exec with "systemctl edit ${unit.name}", and run "systemctl daemon-reload"`;
  const commands = await commandsText(unit, 'ExecStart');
  const refuse = (cause: string, remedy = withoutNotice): Warning => {
    if (/systemd-notify|sdnotify|\bconsul +join\b/.test(commands))
      return unchecked(`whether the start of ${unit.name} notifies systemd: ${cause}`, remedy);
    throw new Obstacle(
      `systemd would kill the server after its start, because ${unit.name} has ${type}, and ${cause}`,
      remedy,
    );
  };
  const { title } = programs[program];
  if (program === 'consul') {
    const texts = [
      running.argv.join(' '),
      commands,
      ...Object.values(await unitVariables(unit)),
      ...(config?.files.map(({ text }) => text ?? '') ?? []),
    ];
    if (texts.some((text) => joining.test(` ${withoutComments(text)}`)))
      return 'Consul notifies systemd once it has joined';
    const unread = unreadText(config);
    if (unread !== null) return uncheckable(`whether Consul notifies systemd: ${unread}`);
    return refuse(
      'Consul without retry_join never notifies it',
      `add retry_join with the addresses of all servers to its configuration, or ${withoutNotice}`,
    );
  }
  const version = program === 'openbao' ? null : await askVersion?.().catch(() => null);
  if (version != null && !isAtLeast(version, notifiesSince))
    return refuse(`${title} notifies it only from ${notifiesSince.join('.')} on`);
  return `${title} notifies systemd`;
}

function withoutComments(text: string): string {
  return text.replaceAll(/("(?:[^"\\\n]|\\.)*")|(?:#|\/\/).*|\/\*[^]*?\*\//g, '$1');
}
