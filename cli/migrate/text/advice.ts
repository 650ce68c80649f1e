/** Rewords what agents and workflows advise for a user who has no installed control plane. */
import { launcherVariable, migrateLauncher } from '../../../core/migrate-launcher.ts';

/** The agent's configuration, if this is the command line that `migrate` has put on a server. */
export function launcherConfig(): string | undefined {
  return process.env[launcherVariable];
}

/** Commands that work on a server get their path there. */
export function reworded(text: string): string {
  return text
    .replaceAll(/"quorumshift accept (\S+) (\S+)"/g, '"quorumshift recover $1 --accept $2"')
    .replaceAll(
      /"quorumshift (?=adopt|discard|inspect|journal|recover|repair-record|status --local|verify)/g,
      `"${migrateLauncher} `,
    )
    .replaceAll(/ \(in a policy, [^)]*\)/g, '');
}

const notOffered = /"quorumshift |--cancel|--standalone|\b(abandon|skip|the hook by hand)\b/;

/** Without the sentences that name a command of the installed control plane. */
export function usableAdvice(remedy: string): string {
  const sentences = remedy.split(/(?<=\.) (?=[A-Z])/).map(reworded);
  return sentences.filter((sentence) => !notOffered.test(sentence)).join(' ');
}
