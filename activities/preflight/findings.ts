/** The findings of a preflight, one check after another; what fails says what to do. */
import { QuorumshiftError, messageOf } from '../../core/errors.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';
import type { Finding } from '../contract.ts';

/**
 * What does not refuse a migration, but the operator should know before it
 * (core/migration/warnings.ts).
 */
export interface Warning {
  readonly warning: string;
  readonly remedy: string;
}

/** Measures and notes; whether it is as it must be. A failure of `measure` is the finding. */
export type Check = (
  name: string,
  limit: string,
  measure: () => Promise<string | Warning>,
) => Promise<boolean>;

export function gatherFindings(): { readonly findings: readonly Finding[]; readonly check: Check } {
  const findings: Finding[] = [];
  return {
    findings,
    check: async (name, limit, measure) => {
      const found = await finding(name, limit, measure);
      findings.push(found);
      return found.ok;
    },
  };
}

/** What to do where a check itself refuses, rather than what it calls. */
const remedies: Readonly<Record<string, string>> = {
  root: 'create or mount it, or correct "roots" in the agent’s configuration',
  'places durable': 'name directories: local, rocksdb or sqlite',
  'target empty':
    'choose an empty place; "import --discard" and "discard" remove what an import or a rolled-back migration left there',
  'owner kept': 'run the agent as that user, or as root',
  'target can be opened':
    'choose a target that it can open; or let the process keep its state in a storage host, which opens each (docs/operate/storage-host.md); or correct "schemes" in the agent’s configuration',
  'hooks configured':
    'configure them for the replica in the agent’s configuration; "replace" puts the program in place',
  'hooks runnable':
    'correct "exec" in the agent’s configuration, or make the program executable; then start the agent anew',
  'instance present': 'name its primary as the source ("status --local" shows it)',
  'replica free':
    'take its primary as the source ("status --local" shows it); a migration that owns it must end first',
  'state consistent':
    'do not start the replica on it: a node would refuse it, or lose something; restore it from its peers or a backup, or choose a target whose limits hold it',
  'free space': 'free some, or choose a target on another disk',
  'free inodes': 'delete files there, or choose a target on another file system',
};

async function finding(
  check: string,
  limit: string,
  measure: () => Promise<string | Warning>,
): Promise<Finding> {
  try {
    const measured = await measure();
    if (typeof measured === 'string') return { check, ok: true, measured, limit, remedy: '' };
    return { check, ok: true, measured: measured.warning, limit, remedy: measured.remedy };
  } catch (thrown) {
    const error = systemFailure(thrown) ?? thrown;
    const measured = messageOf(error);
    const known = error instanceof QuorumshiftError;
    const remedy = known ? error.definition.remedy : (remedyOf(check) ?? 'repair it first');
    const code = known && { code: error.code };
    return { check, ok: false, measured: measured.slice(0, 500), limit, remedy, ...code };
  }
}

/** A check of a place has the place behind its name. */
function remedyOf(check: string): string | undefined {
  return remedies[check.replace(/( in)? \/.*$/s, '')];
}
