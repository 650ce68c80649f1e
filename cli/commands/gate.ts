/** `quorumshift gate`: asks one gate of the control plane's configuration. */
import { randomBytes } from 'node:crypto';

import { readControlConfig } from '../../control/control-config-file.ts';
import { GateKeeper } from '../../control/gates/gate-keeper.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail, hasCode } from '../../core/errors.ts';
import type { GateMoment } from '../../core/gates/gates.ts';
import { isName } from '../../core/ids.ts';
import { answerText } from '../../core/view/gate-view.ts';
import { storedInventory } from '../options/control-store-options.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { writeLine } from '../text/terminal-text.ts';

interface GateOptions {
  readonly controlConfig: string;
  readonly moment?: GateMoment;
  readonly member?: string;
  readonly fleet?: string;
  readonly output: OutputFormat;
}

const codes = { pass: exitCodes.ok, fail: exitCodes.refused, unknown: exitCodes.unreachable };

/** @throws `config.invalid`, `usage.invalid` */
export async function tryGate(gate: string, cluster: string, options: GateOptions): Promise<void> {
  const { member, fleet = null, controlConfig } = options;
  const config = await readControlConfig(controlConfig);
  const keeper = new GateKeeper(config);
  if (keeper.kindOf(gate) === null) {
    const defined = Object.keys(config.gates ?? {}).join(', ') || 'none';
    throw usage(`${controlConfig} has no gate "${gate}"; it defines ${defined}`);
  }
  if (!isName(cluster)) throw usage(`"${cluster}" is not the name of a cluster`);
  // A rollout may also be started from a file, without a stored inventory.
  const inventory = await storedInventory({ controlConfig }).catch((error: unknown) =>
    hasCode(error, 'store.unusable') || hasCode(error, 'usage.invalid')
      ? null
      : Promise.reject(error),
  );
  const declared = inventory?.clusters.find((one) => one.cluster === cluster);
  if (declared === undefined) {
    const note = `note: no stored inventory with ${cluster} can be read, so the gate gets no labels or machines`;
    writeLine(note, process.stderr);
  }
  const members = (declared?.members ?? [{ member: member ?? '', host: '' }])
    .filter((one) => member === undefined || one.member === member)
    .map((one) => ({ member: one.member, host: one.host }));
  if (members.length === 0) throw usage(`cluster ${cluster} has no member "${member}"`);
  const { moment = member === undefined ? 'beforeCluster' : 'beforeMember' } = options;
  const [id, labels] = [randomBytes(16).toString('hex'), declared?.labels ?? {}];
  const answer = await keeper.ask({ gate, id, moment, fleet, cluster, labels, members });
  print(
    options.output,
    { t: 'gate', gate, cluster, ...answer },
    () => `${gate}: ${answerText(answer)}`,
  );
  process.exitCode = codes[answer.answer];
}

function usage(reason: string): Error {
  return fail('usage.invalid', { reason });
}
