/** A fake machine that consists only of its files, to test the plans of `enroll`. */

import { parse } from 'yaml';

import { planMachine, type Terms } from '../../cli/enroll/plan-machine.ts';
import { removalOf } from '../../cli/enroll/plan-removal.ts';
import { resultOf, resultText } from '../../cli/enroll/plan-text.ts';
import type { Linked, MachinePlan, Plan, WantedMachine } from '../../cli/enroll/plan.ts';
import type { TrustedKey } from '../../control/signing/key-directory.ts';
import { configPath, unitPath } from '../../core/installed-paths.ts';
import { revealed, surveyedFiles } from '../../remote/concealed-files.ts';
import { launcher, receiptPath, receiptSchema, type Survey } from '../../remote/enrollment.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';

export const orders: TrustedKey = {
  role: 'orders',
  name: 'api',
  key: 'a'.repeat(64),
  isRevoked: false,
};
export const noClusters = { version: 1, clusters: [] } as const;
export const running = { isActive: true, isEnabled: true, isOurs: true };
export const config = configPath('agent');
export const hooks = '/etc/quorumshift/clusters/consul/hooks';
export const token = '/etc/quorumshift/clusters/consul/token';

export const memberOf = (cluster: string, host = 'm1') => ({
  member: 'n1',
  host,
  agentId: null,
  raftId: 'n1',
  source: families.expand(`boltdb:///opt/${cluster}/raft`),
  process: null,
});

export const entryOf = (cluster: string, url: string, schemes = ['boltdb']) => ({
  replicas: {
    [`${cluster}/n1`]: {
      schemes,
      adapter: { kind: cluster, url, tokenFile: token.replace('consul', cluster) },
    },
  },
});

export class PaperMachine {
  readonly files: Record<string, string> = {};
  keys = [orders];
  /** The parts of the survey that cannot be derived from the files. */
  facts: Partial<Survey> = {};

  get survey(): Survey {
    const { files } = this;
    const user = /^User=(.*)/m.exec(files[unitPath('agent')] ?? '')?.[1];
    const lines = (files['/etc/quorumshift/keys/trusted-keys'] ?? '').matchAll(
      /^(orders|machine) (\S+) (\S+)/gm,
    );
    const trusted = [...lines].map(
      ([, role, name, key]) => ({ role, name, key, isRevoked: false }) as TrustedKey,
    );
    return {
      hostname: 'm1',
      ...surveyedFiles(files),
      config: config in files ? agentConfigSchema.parse(parse(files[config] ?? '')) : null,
      receipts: ['consul', 'nomad']
        .filter((cluster) => receiptPath(cluster) in files)
        .map((cluster) => ({
          ...receiptSchema.parse(parse(files[receiptPath(cluster)] ?? '')),
          cluster,
        })),
      agent: user === undefined ? null : { ...running, user },
      agentId: null,
      storageHost: null,
      version: launcher in files ? '1.9.0' : null,
      key: trusted.findLast(({ role }) => role === 'machine')?.key ?? null,
      trusted,
      records: [],
      busy: null,
      hasPolkit: true,
      ...this.facts,
    };
  }

  plan(
    wanted: Partial<WantedMachine> = {},
    { cluster = 'consul', ...terms }: Partial<Terms> = {},
  ): MachinePlan {
    const usual: WantedMachine = {
      survey: this.survey,
      name: 'n1',
      host: 'm1',
      members: [memberOf(cluster)],
      isDiscovered: true,
      owner: { user: cluster, whyRoot: null, mayConfigure: true },
      roots: [`/opt/${cluster}`],
      settings: entryOf(cluster, 'http://m1:1'),
      scripts: { [hooks.replace('consul', cluster)]: 'first' },
      secrets: { tokenFile: 'secret' },
      units: [cluster],
      overrides: {},
      storageHost: null,
    };
    const temporal = { variables: { TEMPORAL_ADDRESS: 'control:7233' }, files: {} };
    return planMachine(
      { ...usual, ...wanted },
      {
        cluster,
        options: {},
        addresses: { n1: 'm1' },
        temporal,
        keys: this.keys,
        digest: '1'.repeat(64),
        version: '1.9.0',
        ...terms,
      },
    );
  }

  removal(cluster = 'consul'): MachinePlan {
    return removalOf(this.survey, cluster, { inventory: noClusters, keys: this.keys });
  }

  /** @param count how many files are written before an interruption */
  apply({ renewed, change, keys } = this.plan(), count?: number): this {
    for (const { path, text } of [...renewed, ...change.files].slice(0, count))
      if (text === null) delete this.files[path];
      else this.files[path] = revealed(path, text, this.files[path] ?? '');
    if (count === undefined) this.keys.push(...keys);
    return this;
  }

  edit(path: string, from: string | RegExp, to: string): void {
    this.files[path] = this.files[path]?.replace(from, to) ?? '';
  }
}

/** The last output of `enroll`, if this is the only machine and the checks pass. */
export function closingText(machine: MachinePlan): string {
  const checks = [{ check: 'agent', ok: true, measured: '', remedy: '' }];
  return resultText(resultOf(planOf(machine), 'unchanged', { checks }));
}

export function planOf(machine: MachinePlan): Plan {
  const machines = [{ ...machine, link: { name: 'admin@m1' } } as Linked<MachinePlan>];
  return { cluster: 'consul', machines, before: null, after: null, notes: [], next: null };
}
