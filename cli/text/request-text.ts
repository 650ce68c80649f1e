/** Text about the requests of operators: which ones are possible, and their answers. */
import { defaultConfigFile } from '../../core/agent-config-file.ts';
import { decisionText } from '../../core/decisions/decision.ts';
import { exitCodes } from '../../core/error-codes/definition.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { migrateLauncher } from '../../core/migrate-launcher.ts';
import type { ResumeForm } from '../../core/situation/commands.ts';
import { notDurableText, resumedTexts } from '../../core/situation/sentences.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import { commandName } from '../../core/view/run-view.ts';
import type { Accepted } from '../../workflows/messages.ts';
import { launcherConfig } from '../migrate/text/advice.ts';

/**
 * The text that is added to the answer of every request to a paused run. Only the run's status can
 * name the pause.
 */
export function pausedText(name: string, kind?: 'cluster' | 'fleet'): string {
  const command = kind === undefined ? 'status' : `${kind} status`;
  return `it is paused: "quorumshift ${command} ${name}" says why, and how to continue`;
}

/** The response text for `rollback`. */
export function rollbackText(
  replica: string,
  { goes, ...accepted }: Accepted & { readonly goes: 'back' | 'forward again' },
): string {
  if (accepted.paused !== true) return acceptedText(accepted);
  const request = goes === 'back' ? 'rollback' : 'cancellation';
  const text = `accepted, but the ${request} does not start while ${pausedText(replica)}`;
  return withDurability(text, accepted);
}

/** The requests that are possible now. */
export function actionsLine(actions: readonly string[]): string {
  return `you may  ${actions.map(commandName).join(', ')}`;
}

/**
 * Builds the `recover` command, ready to paste.
 * @param config the agent's configuration, if one was named
 */
export function recoverCommand(replica: ReplicaName, config?: string, option = ''): string {
  const program = launcherConfig() === undefined ? 'quorumshift' : migrateLauncher;
  const usual = launcherConfig() ?? defaultConfigFile;
  const places = config === undefined || config === usual ? [] : ['--config', printedWord(config)];
  const words = [program, 'recover', replicaText(replica), option, ...places];
  return words.filter((word) => word !== '').join(' ');
}

/**
 * Returns the exit code of a resume. A plain resume needs the operator if a decision still blocks
 * the run, because it has not done all that its caller expects.
 */
export function resumeExitCode({ resumed }: Accepted, options: object): number {
  const { lift, ifInterrupted }: ResumeForm = options;
  const isPlain = lift === undefined && ifInterrupted !== true;
  const isLeft = resumed?.holds.length || resumed?.decided?.some(({ command }) => command);
  return isPlain && isLeft ? exitCodes.needsOperator : exitCodes.ok;
}

/** The answer to a request. A resume says what it has done, and what still stands. */
export function acceptedText(accepted: Accepted): string {
  return withDurability(doneText(accepted), accepted);
}

export function withDurability(text: string, { isDurable }: Accepted): string {
  return isDurable === false ? `${text}\n${notDurableText}` : text;
}

function doneText({ continued, resumed, migrationId, rolloutId }: Accepted): string {
  const did = continued
    ? `continued ${continued.name}, which was interrupted (${rolloutId ?? migrationId ?? ''})`
    : 'accepted';
  if (resumed !== undefined) return resumedTexts(resumed, did).map(oneLine).join('\n');
  const { hold } = continued ?? {};
  return hold ? `${did}\nstill ${hold.kind}: ${oneLine(decisionText(hold))}` : did;
}
