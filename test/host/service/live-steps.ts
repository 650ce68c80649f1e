/** Runs the steps of a live migration of kv/n1 as its agent does, against a real storage host. */
import type { AgentContext } from '../../../activities/agent-context.ts';
import type { Finding, SoakAnswer, SoakRequest } from '../../../activities/contract.ts';
import { decideToRollBack } from '../../../activities/control/record-decision.ts';
import { checkSoak } from '../../../activities/members/check-soak.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { Phase } from '../../../core/phases.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import {
  attemptOf,
  MachineDriver,
  machineContext,
  migrationInput,
} from '../../activities/steps/machine-driver.ts';
import type { HostPlace } from '../support/host-process.ts';
import { replica } from '../support/host-session.ts';

const families = defaultFamilies();

interface Between {
  readonly id?: string;
  readonly source: string;
  readonly target: string;
  readonly deleteSource?: boolean;
  readonly compact?: true;
}

export class LiveSteps {
  readonly #context: AgentContext;
  readonly #driver: MachineDriver;
  #attempt = 0;

  constructor(
    { directory: root, adminSocket: hostAdminSocket }: HostPlace,
    { id = 'm1', ...between }: Between,
  ) {
    const machine = machineContext(files, { root, families });
    const { host, stateDir } = machine.config;
    const config = agentConfigSchema.parse({
      host,
      stateDir,
      roots: [root],
      hostAdminSocket,
      reserveBytes: 0,
    });
    const [source, target] = [families.expand(between.source), families.expand(between.target)];
    const usual = migrationInput(id, { ...between, source, target: families.expand('local:///b') });
    const policy = { ...usual.policy, ...(between.compact && { compact: between.compact }) };
    const input = { ...usual, target, policy, replica: replica('n1') };
    this.#context = { ...machine, config };
    this.#driver = new MachineDriver(this.#context, { name: id, input });
  }

  /** The refusals and warnings of its plan. */
  async plan(): Promise<Finding[]> {
    const { input } = this.#driver.scenario;
    const request = { ...this.#request(), input, inputDigest: inputDigest(input) };
    const { findings } = await preflight(this.#context, request);
    return findings.filter(({ remedy }) => remedy !== '');
  }

  /** Runs the steps before this phase. After a failure, another call repeats the failed step. */
  async runTo(until: Phase): Promise<void> {
    const driver = this.#driver;
    while (!driver.ended && driver.memory.view?.phase !== until) {
      const call = await driver.next(`claim-${driver.scenario.name}`);
      await driver.perform(call, (this.#attempt += 1));
    }
  }

  async rollBack(by = 'operator'): Promise<void> {
    const step = this.#driver.memory.step + 2;
    const request = { ...this.#request(), step, by, reason: 'a test' };
    const { view } = await decideToRollBack(this.#context, request, attemptOf(1));
    this.#driver.memory = { view, step, ended: false };
  }

  probe(): Promise<SoakAnswer> {
    return checkSoak(this.#context, this.#request(), attemptOf(1));
  }

  record(): Promise<BindingRecord | null> {
    const { config, now } = this.#context;
    return new RecordStore({
      files,
      stateDir: config.stateDir,
      replica: replica('n1'),
      now,
    }).read();
  }

  #request(): SoakRequest {
    const { scenario, memory } = this.#driver;
    const { agentId } = this.#context;
    const lease = memory.view?.lease ?? 0;
    return { contractVersion, agentId, replica: replica('n1'), migrationId: scenario.name, lease };
  }
}
