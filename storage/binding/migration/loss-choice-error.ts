/** The error by which a step waits for a disk, or for an operator to accept a loss (CUT-12). */
import { fail, QuorumshiftError } from '../../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../../core/ids.ts';
import { offerText, type Loss } from '../../../core/migration/losses.ts';
import { onMachine } from '../../../core/text/advice.ts';
import { ownReader } from '../../os/own-reader.ts';

export interface Question {
  readonly replica: ReplicaName;
  /** The findings, one statement each. */
  readonly found: readonly string[];
  /** Empty if no copy is left to choose. */
  readonly choices: readonly Loss[];
  /** A rollback keeps the writes in question, unless it finds that both copies have their own. */
  readonly mayRollBack?: boolean;
}

/**
 * The limit of a finding in characters. Temporal replaces a failure of more than 4 KiB, details
 * included.
 */
const longestFinding = 280;

const rollbackKeeps = 'A rollback keeps these writes, or asks if the target has its own too';

/** `details.choices` holds the choices, separated by spaces. The workflow offers only these. */
export function needsChoice(question: Question): QuorumshiftError {
  const { replica, found, choices, mayRollBack = false } = question;
  const name = replicaText(replica);
  const findings = [...found.map(shortened), ...(mayRollBack ? [rollbackKeeps] : [])].join('. ');
  if (choices.length === 0) return fail('migration.no-copy', { replica: name, found: findings });
  const offer = offerText(choices, (loss) =>
    ownReader() === 'migrate'
      ? onMachine(`recover ${name} --accept ${loss}`).migrate
      : `"quorumshift accept ${name} ${loss}"`,
  );
  return new QuorumshiftError('migration.needs-choice', {
    replica: name,
    found: findings,
    offer,
    choices: choices.join(' '),
    ...(mayRollBack && { instead: 'rollback' }),
  });
}

function shortened(text: string): string {
  return text.length <= longestFinding ? text : `${text.slice(0, longestFinding)}…`;
}
