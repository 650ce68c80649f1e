/** The servers of a stored cluster that a run continues without (ENROLL-1). */
import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { QuorumshiftError } from '../../core/errors.ts';
import { isInTransition, isPhase } from '../../core/phases.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { FoundCluster } from '../../remote/ask-cluster.ts';
import type { Link } from '../../remote/link.ts';
import type { Skip } from '../../remote/machines.ts';
import { isSame, storedCluster, type Run, type Unreached } from './plan.ts';

export class SkippedMachines {
  /** Absent for a new cluster, which needs all of its servers. */
  readonly skip: Skip | undefined;
  readonly #errors = new Map<string, QuorumshiftError>();

  constructor(run: Run) {
    const skip: Skip = (name, error) => {
      this.#errors.set(name, error);
      run.say(`continuing without ${name} (${reasonOf(error)})`);
    };
    this.skip = storedCluster(run) === null ? undefined : skip;
  }

  /** @throws the first machine's error if all were skipped */
  requireSome(reached: readonly unknown[]): void {
    const [first] = this.#errors.values();
    if (reached.length === 0 && first !== undefined) throw first;
  }

  /** @param members each with its machine's name in the options */
  among(members: readonly { readonly member: string; readonly name: string }[]): Unreached[] {
    return members.flatMap(({ member, name }) => {
      const error = this.#errors.get(name);
      if (error === undefined) return [];
      const isMigrating = 'phase' in error.details && ({ isMigrating: true } as const);
      return { member, reason: reasonOf(error), ...isMigrating };
    });
  }
}

/** Nobody should start or remove a server that a migration has stopped. Null for any other. */
export async function beingMigrated(link: Link, cluster: string): Promise<QuorumshiftError | null> {
  const { records = [] } = (await link.call('survey').catch(() => null)) ?? {};
  const open = records.find(
    ({ replica, phase }) =>
      replica.cluster === cluster && phase !== null && isPhase(phase) && isInTransition(phase),
  );
  if (open?.phase == null) return null;
  const { name: machine } = link;
  const reason = `its server is being migrated, so leave it as it is; "quorumshift status ${cluster}/${open.replica.member}" shows the progress`;
  const details = { subject: machine, machine, reason, phase: open.phase };
  return new QuorumshiftError('enroll.refused', details);
}

/**
 * Tells whether a majority of the servers has reported, and all the same configuration. A Consul or
 * Nomad server reports its own copy, which is outdated if the server is cut off.
 */
export function isAgreed(reports: readonly Pick<FoundCluster, 'servers' | 'unknown'>[]): boolean {
  const lists = reports.map(({ servers, unknown = [] }) =>
    [...servers, ...unknown].map(({ raftId }) => raftId).toSorted(),
  );
  return lists.every((ids) => isSame(ids, lists[0]) && 2 * lists.length > ids.length);
}

function reasonOf({ details: { machine, reason } }: QuorumshiftError): string {
  return oneLine(`${machine}: ${reason}`);
}

export function unreachedCheck({ member, reason, isMigrating }: Unreached): HealthCheck {
  const check = `server ${member}`;
  if (isMigrating) {
    const remedy = 'A later run of this command includes it.';
    return { check, ok: true, status: 'warning', measured: reason, remedy };
  }
  return {
    check,
    ok: false,
    status: 'failed',
    measured: reason,
    remedy:
      'Repair it, or if it is gone for good, remove it from the Raft configuration, as with "operator raft remove-peer". Then run this command again.',
  };
}
