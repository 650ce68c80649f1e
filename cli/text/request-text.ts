/** Text about the requests of operators: which ones are possible, and their answers. */
import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { migrateLauncher } from '../../core/migrate-launcher.ts';
import { holdText } from '../../core/migration/holds.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { quoted } from '../../core/text/shell-word.ts';
import { commandName } from '../../core/view/run-view.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { launcherConfig } from '../migrate/text/advice.ts';

/** Added to the answer of every request to a paused migration. */
export function pausedText(replica: string): string {
  return `it is paused: "quorumshift resume ${replica}" continues it`;
}

/** The response text for `rollback`. */
export function rollbackText(
  replica: string,
  { paused, goes }: Accepted & { readonly goes: 'back' | 'forward again' },
): string {
  if (paused !== true) return 'accepted';
  const request = goes === 'back' ? 'rollback' : 'cancellation';
  return `accepted, but the ${request} does not start while ${pausedText(replica)}`;
}

/** The requests that are possible now. */
export function actionsLine(actions: readonly string[]): string {
  return `you may  ${actions.map(commandName).join(', ')}`;
}

/** The command, ready to paste. @param config the agent's configuration, if one was named */
export function recoverCommand(replica: ReplicaName, config?: string, option = ''): string {
  const program = launcherConfig() === undefined ? 'quorumshift' : migrateLauncher;
  const usual = launcherConfig() ?? defaultConfigFile;
  const places = config === undefined || config === usual ? [] : ['--config', quoted(config)];
  const words = [program, 'recover', replicaText(replica), option, ...places];
  return words.filter((word) => word !== '').join(' ');
}

/** The answer to a request. A resume may have continued an interrupted run. */
export function acceptedText({ continued, migrationId, rolloutId }: Accepted): string {
  if (continued === undefined) return 'accepted';
  const { name, hold } = continued;
  const did = `continued ${name}, which was interrupted (${rolloutId ?? migrationId ?? ''})`;
  return hold === null
    ? did
    : `${did}\nit is still ${hold.kind}, because ${oneLine(holdText(hold))}; another resume lifts that`;
}
