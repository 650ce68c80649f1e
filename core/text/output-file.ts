/** The private file that keeps the output of a failed command, and how a failure names it. Pure. */
import type { ReplicaName } from '../ids.ts';
import { printedWord } from './shell-word.ts';

/**
 * Relative to the state directory. It is not beside the record, because a plan must not create a
 * replica's directory.
 * @param command such as `start`, `start-back` or `stop-check`
 */
export function outputFile({ cluster, member }: ReplicaName, command: string): string {
  return `output/${cluster}/${member}/${command}.log`;
}

export function outputAdvice(path: string, machine: string): string {
  return `to see its output, run "sudo cat ${printedWord(path)}" on machine ${machine}`;
}

/** The commands of this replica whose files a text names. */
export function commandsNamedIn(text: string, replica: ReplicaName): string[] {
  const [before = ''] = outputFile(replica, '\n').split('\n');
  const named = text.split(`/${before}`).slice(1);
  return [...new Set(named.flatMap((rest) => /^([a-z-]+)\.log/.exec(rest)?.[1] ?? []))];
}
