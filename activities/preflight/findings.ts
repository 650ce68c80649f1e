/** Collects the findings of a preflight, one check at a time. A failed check includes a remedy. */
import { remedyFor } from '../../core/error-registry.ts';
import { QuorumshiftError, messageOf } from '../../core/errors.ts';
import type { Override } from '../../core/migration/overrides.ts';
import { uncheckedPrefix } from '../../core/migration/warnings.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';
import { ownReader } from '../../storage/os/own-reader.ts';
import type { Finding } from '../contract.ts';

/**
 * A problem that does not block a migration, but that the operator should know about beforehand
 * (core/migration/warnings.ts).
 */
export interface Warning {
  readonly warning: string;
  readonly remedy: string;
  readonly status?: 'unchecked';
  /** Set if it is a refusal that was overridden. */
  readonly override?: Override;
}

/** The result of a check that could not be made. @param what is unknown, and why */
export function unchecked(what: string, remedy: string): Warning {
  return { warning: `${uncheckedPrefix}${what}`.slice(0, 500), remedy, status: 'unchecked' };
}

/** The result of a check that can never be made here. It has no remedy, and so is no warning. */
export function uncheckable(what: string): Warning {
  return unchecked(what, '');
}

/** Fails a check, with a remedy that depends on the cause. */
export class Obstacle extends Error {
  readonly remedy: string;
  readonly override: Override | undefined;

  constructor(message: string, remedy: string, override?: Override) {
    super(message);
    this.remedy = remedy;
    this.override = override;
  }
}

/**
 * Runs and records a check, and returns whether it passed. An error of `measure` is the finding.
 */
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

/** Remedies for failures that a check raises itself, rather than the code that it calls. */
const remedies: Readonly<Record<string, string>> = {
  root: 'create or mount it, or correct "roots" in the agent’s configuration',
  'families loaded':
    'check the spelling of the scheme, or add the family’s module to "familyModules" in the configuration of the agent and the storage host, and restart them',
  'places durable': 'use a family that is stored on disk',
  'target empty':
    'choose an empty path; "import --discard" and "discard" remove what an import or a rolled-back migration left there',
  'owner kept': 'run the agent as that user, or as root',
  'target can be opened':
    'choose a target that the process can open, store its state in a storage host (docs/operate/storage-host.md), or correct "schemes" in the agent’s configuration',
  'hooks configured':
    'configure these hooks for the replica in the agent’s configuration; "replace" installs the program',
  'hooks runnable':
    'correct "exec" in the agent’s configuration, or make the program executable; then restart the agent',
  'instance present': 'use its primary as the source ("status --local" shows it)',
  'replica free':
    'use its primary as the source ("status --local" shows it); if a migration owns the replica, that must end first',
  'state consistent':
    'do not start a node on this state, because it would fail or lose data; restore it from its peers or a backup, or choose a target whose limits allow it',
  'free space': 'free some space, or choose a target on another disk',
  'room to copy back': 'free some space there',
  'free inodes': 'delete files there, or choose a target on another file system',
};

/** Characters; enough to name a hundred units. */
const longestText = 3000;

async function finding(
  check: string,
  limit: string,
  measure: () => Promise<string | Warning>,
): Promise<Finding> {
  try {
    const measured = await measure();
    if (typeof measured === 'string')
      return { check, ok: true, status: 'passed', measured, limit, remedy: '' };
    const { warning, ...advice } = measured;
    return {
      check,
      ok: true,
      status: 'warning',
      measured: warning.slice(0, longestText),
      limit,
      ...advice,
    };
  } catch (thrown) {
    const error = systemFailure(thrown) ?? thrown;
    const measured = messageOf(error);
    const known = error instanceof QuorumshiftError;
    const own = error instanceof Obstacle ? error.remedy : remedyOf(check);
    const remedy = known ? remedyFor(error.definition, ownReader()) : (own ?? 'fix this first');
    if (error instanceof Obstacle && error.override !== undefined) {
      const { override } = error;
      return {
        check,
        ok: false,
        status: 'failed',
        measured: measured.slice(0, longestText),
        limit,
        remedy,
        override,
      };
    }
    const code = known && { code: error.code };
    return {
      check,
      ok: false,
      status: 'failed',
      measured: measured.slice(0, 500),
      limit,
      remedy,
      ...code,
    };
  }
}

/** Looks up the remedy of a check. The name of a location's check ends with the location. */
function remedyOf(check: string): string | undefined {
  return remedies[check.replace(/( in)? \/.*$/s, '')];
}
