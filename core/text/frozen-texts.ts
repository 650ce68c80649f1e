/**
 * The only sentences of ours that a program may look for. Releases up to 0.6.0 sent or read them in
 * place of a code, and their histories and processes still exist. Never change or add one.
 */
import type { ErrorCode } from '../errors.ts';
import { migrateLauncher } from '../migrate-launcher.ts';

/** Today's code still writes these, because earlier releases and scripts look for them. */
export const markers = {
  unchecked: 'not checked: ',
  approved: 'approved: ',
  policy: '; policy ',
  ready: ' is ready',
  /** Temporal passes on nothing but the message of a failed query. */
  earlyQuery: 'before their workflow task',
} as const;

/** How the remedy began in a wait that had no code yet. */
const remedies: readonly (readonly [ErrorCode, string])[] = [
  ['site.dependent-down', 'Find the cause with "journalctl -u" on its machine, fix it, then'],
  ['site.refused', 'The node was left as it is. Fix that and resume, or resume with the named'],
  ['rollback.refused', 'Fix that, then resume. To stay on the target instead, run'],
  ['order.refused', 'Repeat the request through the API, or with a signing key in'],
  ['hook.failed', 'Run the hook by hand to find the cause, fix it, then resume.'],
  ['migration.needs-choice', 'If you can mount the disk or restore the files, do that and resume.'],
  ['replica.changed-by-hand', 'Finish the repair, and start the node yourself.'],
];

/** The error that a run of any release waits on; undefined if it is none, or unknown. */
export function codeOfWait(wait: {
  readonly code?: string;
  readonly remedy: string;
}): string | undefined {
  return wait.code ?? remedies.find(([, opening]) => wait.remedy.startsWith(opening))?.[0];
}

/** A text of such a release for a user of `migrate`, with the path of the command on a server. */
export function reworded(text: string): string {
  return text
    .replaceAll(/"quorumshift accept (\S+) (\S+)"/g, '"quorumshift recover $1 --accept $2"')
    .replaceAll(
      /"quorumshift (?=adopt|discard|inspect|journal|recover|repair-record|status --local|verify)/g,
      `"${migrateLauncher} `,
    )
    .replaceAll(/ \(in a policy, [^)]*\)/g, '');
}
