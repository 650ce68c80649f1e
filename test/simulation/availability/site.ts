/** What surrounds a simulated server, and the rules that the product must keep there. */
import type { HookRun } from '../../../activities/hooks/hook-runner.ts';
import { Obstacle } from '../../../activities/preflight/findings.ts';
import type { Site, Sites } from '../../../activities/server/site.ts';
import type { World } from '../world.ts';
import type { Member } from './member.ts';

export const siteTraits = [
  'dependent unit',
  'configuration breaks',
  'setting is reverted',
] as const;

export type SiteTrait = (typeof siteTraits)[number];

export class SimulatedSite implements Sites {
  isDependentAllowed = false;
  #isDependentDown = false;
  #isInvalid = false;
  #isReverted = false;
  readonly #world: World;
  readonly #member: Member;
  /** Those that are events happen once. */
  readonly #traits: Set<SiteTrait>;

  constructor(world: World, member: Member, traits: readonly SiteTrait[]) {
    this.#world = world;
    this.#member = member;
    this.#traits = new Set(traits);
  }

  async find(): Promise<Site> {
    const { member, hasProcess } = this.#member;
    const measure = async () => {
      if (this.#isInvalid) throw new Obstacle(`${member}.hcl is invalid`, 'correct it');
      return 'valid';
    };
    return {
      isRunning: hasProcess,
      stopManner: { command: null, interrupts: false, terminates: true },
      dependents: async () => (this.#hasDependent ? [{ name: 'app.service', obstacle: null }] : []),
      checks: () => [{ name: 'valid', claim: 'it is valid', override: 'invalid-config', measure }],
      settingProblem: async () => (this.#isReverted ? `${member}.hcl is reverted` : null),
      editedStore: async () => null,
      afterFailure: async () => {},
    };
  }

  async startUnits(names: readonly string[]): Promise<string[]> {
    if (this.#member.isStopped) this.#violate('a dependent starts a stopped server');
    if (names.includes('app.service')) this.#isDependentDown = false;
    this.#world.reached.add('site: dependent unit');
    return [];
  }

  beforeHook({ hook, env }: HookRun): void {
    if (hook === 'repoint') this.#isReverted = false;
    if (hook !== 'stop') return;
    if (env['QUORUMSHIFT_PHASE'] === 'stop' && this.#member.hasProcess) {
      if (this.#isInvalid) this.#violate('a server is stopped that would not start');
      if (this.#hasDependent && !this.isDependentAllowed)
        this.#violate('a dependent is stopped without consent');
    }
    this.#isDependentDown ||= this.#hasDependent;
  }

  /** The configuration breaks after the preflight, so only the check before the stop finds that. */
  afterActivity(name: string, { isOnWal }: { readonly isOnWal: boolean }): void {
    if (name === 'own' && this.#traits.delete('configuration breaks')) this.#isInvalid = true;
    if (name === 'probe' && isOnWal && this.#traits.delete('setting is reverted'))
      this.#isReverted = true;
    if (name.startsWith('probe') && this.#isDependentDown) this.#violate('a dependent stays down');
    if (name === 'finalize' && this.#isReverted) this.#violate('a reverted setting is finalized');
  }

  /** The operator corrects a file that a message names, but a setting only at the soak's end. */
  repairAsPrinted(text: string): void {
    if (text.includes(`${this.#member.member}.hcl is invalid`)) {
      this.#world.reached.add('site: configuration breaks');
      this.#isInvalid = false;
    }
    if (
      text.includes(`${this.#member.member}.hcl is reverted`) &&
      text.includes('Cannot finalize')
    ) {
      this.#world.reached.add('site: setting is reverted');
      this.#isReverted = false;
    }
  }

  get #hasDependent(): boolean {
    return this.#traits.has('dependent unit') && !this.#isDependentDown;
  }

  #violate(rule: string): void {
    this.#world.violate(rule, this.#member.member);
  }
}
