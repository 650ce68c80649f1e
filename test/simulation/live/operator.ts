/**
 * The operator of a live migration also reads `replica show`, and does what the storage host
 * advises: starts it again, promotes a side, or gives the replica up.
 */
import { hasCode, messageOf } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { Operator } from '../replica/operator.ts';
import type { Server } from '../temporal/server.ts';
import type { World } from '../world.ts';
import { replica, type LiveMachine } from './machine.ts';
import type { LiveModel } from './model.ts';

interface Parts {
  readonly input: MigrationInput;
  readonly machine: LiveMachine;
  readonly model: LiveModel;
}

const name = replicaText(replica);
const asked = { replica: name, caller: { by: 'operator', claim: undefined }, reason: 'simulated' };

/** The same trouble is looked at so often before the operator acts on the host. */
const looksFirst = 2;

export class LiveOperator extends Operator {
  /** A promotion ends the migration. */
  hasPromoted = false;
  readonly #world: World;
  readonly #machine: LiveMachine;
  readonly #model: LiveModel;
  #troubledLooks = 0;
  /** A promotion that fails may have had its effect. */
  #hasTried = false;
  /** The host was down or its disk refused writes, so the promotion is tried again. */
  #triesAgain = false;
  /** Likewise, until the operator has resumed the migration to find out. */
  #mayHavePromoted = false;
  #isToldToReplace = false;

  constructor(server: Server, { input, machine, model }: Parts) {
    super(server, { input, model });
    this.#world = server.world;
    this.#machine = machine;
    this.#model = model;
  }

  /** Null while the host does not answer. */
  show(): Promise<ReplicaStatus | null> {
    return this.#machine.admin((client) => client.show(name)).catch(() => null);
  }

  /**
   * @param nodeRuns whether the node could start when it last tried
   * @returns whether the host is in trouble, so that nothing else is worth doing
   */
  async lookAtHost({ isCalm, nodeRuns }: { isCalm: boolean; nodeRuns: boolean }): Promise<boolean> {
    const shown = await this.show();
    if (shown === null) return true;
    const isEnded = shown.migrationId === '' && this.status()?.outcome === 'abandoned';
    this.hasPromoted ||= this.#hasTried && isEnded;
    this.#triesAgain = false;
    const { reason = '', remedy = '' } = this.status()?.waiting ?? {};
    const advice = [...shown.next, remedy].filter((text) => text.includes('replica promote'));
    const isTroubled = shown.refusal !== '' || advice.length > 0 || !nodeRuns;
    this.#troubledLooks = isTroubled && isCalm ? this.#troubledLooks + 1 : 0;
    if (!isTroubled && isCalm && remedy.includes('idle, restart the storage host')) {
      this.#restartHost();
      await this.request('resume');
    }
    // A restore has put files where the source was given up.
    if (
      !isTroubled &&
      isCalm &&
      /^Cannot bootstrap into "\w+:\/\/\/old\/.* not empty/.test(reason)
    ) {
      this.#world.note('operator', 'moves the files of /old elsewhere');
      await this.#machine.disks.replace('old', new Map());
      await this.request('resume');
    }
    if (!isTroubled) return false;
    // An impatient operator does not wait for a disk to come back.
    if (!isCalm && this.#world.oneIn(6)) await this.#promote(advice);
    // The disk has refused a write of the restarted host, between two looks.
    if (this.#troubledLooks > looksFirst && /^(ENOSPC|EROFS)/.test(shown.refusal))
      this.#troubledLooks = looksFirst;
    if (this.#troubledLooks === looksFirst) this.#restartHost();
    if (this.#troubledLooks <= looksFirst + 1) return shown.refusal !== '';
    if (await this.#promote(advice)) this.#troubledLooks = 0;
    // The promotion may have had its effect, so the node gets another try before the next decision.
    else if (this.#triesAgain) this.#troubledLooks = looksFirst;
    else await this.#giveUp(shown.refusal || reason || 'the node does not start');
    return true;
  }

  #restartHost(): void {
    this.#world.note('operator', 'restarts the host');
    this.#model.interrupted();
    this.#machine.killHost();
  }

  /** Each side that is advised, until the host accepts one. */
  async #promote(advice: readonly string[]): Promise<boolean> {
    for (const text of advice) {
      const side = text.endsWith('--side primary') ? 'primary' : 'mirror';
      try {
        await this.#machine.admin((client) => client.promote({ ...asked, side }));
        this.#world.note('operator', `has promoted the ${side}`);
        this.#world.reached.add(`request promote ${side}`);
        return (this.hasPromoted = true);
      } catch (error) {
        this.#world.note('operator', `cannot promote the ${side}: ${messageOf(error)}`);
        this.#hasTried = true;
        this.#isToldToReplace =
          hasCode(error, 'promotion.refused') &&
          error.definition.remedy.includes('replace the member');
        this.#triesAgain =
          hasCode(error, 'host.unreachable') || /ENOSPC|EROFS/.test(messageOf(error));
        this.#mayHavePromoted ||= !hasCode(error, 'promotion.refused');
        if (this.#triesAgain) return false;
        if (!this.#mayHavePromoted || !messageOf(error).includes('promoted already')) continue;
        this.#mayHavePromoted = false;
        await this.request('resume');
        return true;
      }
    }
    return false;
  }

  async #giveUp(reason: string): Promise<void> {
    const isRight = this.#isToldToReplace && this.#model.hasDoubleFault;
    if (!isRight && (await this.#model.hasSoundCopy()))
      this.#world.violate('the remedy does not help', reason);
    this.#world.note('operator', 'replaces the member');
    this.#world.reached.add('outcome member replaced');
    this.hasGivenUp = true;
  }
}
