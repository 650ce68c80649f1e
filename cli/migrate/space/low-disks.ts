/** Offers to trim or finalize a server whose disk runs low in its soak (SPACE-6). */
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import type { MigrationClient } from '../../../client/temporal/migration-client.ts';
import { hasCode } from '../../../core/errors.ts';
import { hasOverride } from '../../../core/migration/overrides.ts';
import type { LowSpace } from '../../../core/migration/space-budget.ts';
import type { Job } from '../../../remote/contract.ts';
import type { Machines } from '../../../remote/machines.ts';
import type { ServerWatch } from '../../../remote/server-watch.ts';
import type { MigrateOptions } from '../options.ts';
import type { Display } from '../text/display.ts';
import { ask } from '../text/prompts.ts';
import { helpOpenJob } from './stopped-servers.ts';

interface Run {
  readonly job: Job;
  readonly options: MigrateOptions;
  readonly machines: Machines;
  readonly migrations: MigrationClient;
  readonly watch: ServerWatch;
  readonly display: Display;
  readonly mayAsk: boolean;
}

type LowMember = LowSpace & { readonly member: string };

/** A report may be from before this command, and the agents measure several times within this. */
const confirmedMs = 30_000;

function lowMembers(report: ClusterReportSeen | null): LowMember[] {
  return (report?.status?.members ?? []).flatMap(({ member, report: own }) =>
    own?.lowSpace === undefined ? [] : { ...own.lowSpace, member },
  );
}

export function isHeldForRoom(report: ClusterReportSeen | null): boolean {
  const { waiting, members = [] } = report?.status ?? {};
  const isPending = members.some(({ stage }) => stage === 'pending');
  return waiting?.kind === 'health' && isPending && lowMembers(report).length > 0;
}

export class LowDisks {
  readonly #run: Run;
  /** Each situation gets one offer for as long as it lasts. */
  #offered = new Set<string>();
  #heldSinceMs: number | null = null;

  constructor(run: Run) {
    this.#run = run;
  }

  /** @returns `stuck` if the rollout is held and nobody can be asked; `offered` outdates `report` */
  async attend(report: ClusterReportSeen | null): Promise<'offered' | 'stuck' | null> {
    const { job, mayAsk, options } = this.#run;
    if (!report?.status) return null;
    const keyOf = ({ member, mayTrim }: LowMember): string => `${member} ${mayTrim}`;
    const low = lowMembers(report).filter(
      (one) => !one.mayTrim || !hasOverride(job, 'trim-source'),
    );
    const isHeld = low.length > 0 && isHeldForRoom(report);
    this.#offered = new Set(low.map(keyOf).filter((key) => this.#offered.has(key)));
    this.#heldSinceMs = isHeld ? (this.#heldSinceMs ?? Date.now()) : null;
    const next = low.find((one) => !this.#offered.has(keyOf(one)));
    // Unless it is held, `--finalize` checks all servers before it finalizes the first.
    if (next !== undefined && (options.finalize !== true || isHeld)) {
      await this.#offer(next).catch((error: unknown) => {
        if (!hasCode(error, 'migration.illegal-action') && !hasCode(error, 'migration.not-found'))
          throw error;
        this.#run.display.say(error.message);
      });
      this.#offered.add(keyOf(next));
      return 'offered';
    }
    return mayAsk || Date.now() < (this.#heldSinceMs ?? Infinity) + confirmedMs ? null : 'stuck';
  }

  async #offer({ member, reason, mayTrim }: LowMember): Promise<void> {
    const { job, options, display, mayAsk } = this.#run;
    display.say(`${member}: warning: ${reason}`);
    if (options.finalize === true) return this.#finalize(member);
    const frees = job.rollout.policy.replica.deleteSource ? 'deletes' : 'lets you delete';
    const [trim, finalize] = [
      'frees the unused pages of its old files, and keeps the rollback',
      `${frees} its old files, and cannot be undone`,
    ];
    if (!mayAsk) {
      const orTrim = mayTrim ? `"--allow trim-source" ${trim}; ` : '';
      return display.say(
        `what to do: free some space there, or run the command again: ${orTrim}"--finalize" ${finalize}`,
      );
    }
    display.end();
    const question = `${mayTrim ? `A trim ${trim}. ` : ''}Finalize ${finalize}.\nHow should ${member} get room?`;
    const answer = await ask(question, ...(mayTrim ? ['trim'] : []), 'finalize', 'wait');
    if (answer === 'finalize') await this.#finalize(member);
    if (answer !== 'trim') return;
    // Once its disk has room, nothing shows any more why a server is down.
    await helpOpenJob({ ...this.#run, say: display.say }, job);
    await this.#run.migrations.allow({ cluster: job.rollout.cluster, member }, ['trim-source']);
  }

  async #finalize(member: string): Promise<void> {
    const { job, options, migrations, watch, mayAsk, display } = this.#run;
    const replica = { cluster: job.rollout.cluster, member };
    // The last reading may be from before the server's start.
    const { records } = await watch.refresh();
    const { condition } = records.find((one) => one.member === member) ?? {};
    let isUnhealthy = options.allow?.includes('unhealthy-node') === true;
    if (!isUnhealthy && mayAsk && condition?.kind !== 'unknown' && condition?.hasLeader !== true) {
      display.end();
      const question = `${member} is down or has no leader, so only its files can be checked. Allow unhealthy-node?`;
      isUnhealthy = (await ask(question, 'yes', 'no')) === 'yes';
    }
    if (isUnhealthy) await migrations.allow(replica, ['unhealthy-node']);
    await migrations.finalize(replica);
  }
}
