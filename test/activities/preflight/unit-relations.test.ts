/** The units that a server's start requires, and what the end of its own unit triggers. */
import { expect, test } from 'vitest';

import { gatherFindings, type Warning } from '../../../activities/preflight/findings.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import { requireNeededUnits, requireQuietEnd } from '../../../activities/server/unit-relations.ts';

async function verdictOf(measure: () => Promise<string | Warning>): Promise<string> {
  const { findings, check } = gatherFindings();
  await check('', '', measure);
  return findings.map(({ status, measured }) => `${status}: ${measured}`).join();
}

/** The first value of a property counts. */
const unitOf = (name: string, settings = ''): Unit =>
  new Unit(`Id=${name}\n${settings.replaceAll(', ', '\n')}\nLoadState=loaded\nActiveState=active`);

const inactive = 'ActiveState=inactive';
const lacking = `${inactive}, WorkingDirectory=/no/such`;

test.for<[Record<string, string>, RegExp, string[]?]>([
  [{ u: 'Requires=a b', a: 'Requires=b u', b: 'BindsTo=a' }, /^passed/],
  [{ u: 'Wants=a', a: 'LoadState=not-found' }, /^passed/],
  [{ u: 'Requires=a', a: 'LoadState=not-found' }, /^failed: .*u has Requires=a, which has no unit/],
  [{ u: 'Requires=a', a: 'BindsTo=b', b: 'LoadState=masked' }, /a has BindsTo=b, which is masked$/],
  [{ u: 'Requisite=a', a: 'LoadState=bad-setting' }, /^failed: .*cannot be loaded \(bad-setting/],
  [{ u: 'Requires=a', a: 'FragmentPath=/no/such' }, /^failed: .*has lost \/no\/such/],
  [{ u: 'Requires=a.mount', 'a.mount': 'FragmentPath=/no/such' }, /^passed/],
  [{ u: 'LoadState=masked' }, /^failed: u would not start again, because it is masked$/],
  [{ u: 'Requisite=a, After=a', a: 'Requires=b', b: 'LoadState=masked' }, /^passed/],
  [{ u: 'Requisite=a, After=a', a: inactive }, /^failed: .*would not be active/],
  [{ u: 'Requisite=a', a: inactive }, /^failed: .*would not be active/],
  [{ u: 'Requisite=a' }, /^passed/],
  [{ u: 'Requisite=a, After=a' }, /^failed: .*would not be active/, ['a']],
  [{ u: 'Requires=a, After=a', a: inactive }, /^passed/],
  [{ u: 'Requires=a, After=a', a: 'ActiveState=failed' }, /^failed: .*which has failed/],
  [{ u: 'Requires=a', a: 'ActiveState=failed' }, /^passed/],
  [{ u: 'Requires=a, After=a', a: lacking }, /^failed: .*lacks WorkingDirectory=/],
  [{ u: 'Requires=a, After=a', a: 'WorkingDirectory=/no/such' }, /^passed/],
  [{ u: 'BindsTo=a.device', 'a.device': inactive }, /^failed: .*is absent/],
])('systemd dependencies %j are rated %s [SITE-15]', async ([units, expected, stopped = []]) => {
  const read = async (names: readonly string[]): Promise<Unit[]> =>
    names.map((name) => unitOf(name, units[name]));
  const verdict = verdictOf(() => requireNeededUnits(unitOf('u', units['u']), { stopped, read }));
  expect(await verdict).toMatch(expected);
});

test.for([
  ['FailureAction=none, SuccessAction=none, StartLimitAction=none, OnFailure=', /^passed/],
  ['FailureAction=reboot', /^failed: .*machine down, because it has FailureAction=reboot$/],
  ['SuccessAction=poweroff-force', /^failed: .*SuccessAction=poweroff-force/],
  ['OnFailure=mail.service reboot.target', /^failed: .*it has OnFailure=reboot.target$/],
  ['OnFailure=mail@u.service', /^warning: u has OnFailure=mail@u.service/],
  ['OnSuccess=a.service, StartLimitAction=reboot', /^warning: .*a.service and StartLimitAction/],
] as const)('the check of a unit with %s reports %s [SITE-16]', async ([settings, expected]) => {
  expect(await verdictOf(async () => requireQuietEnd(unitOf('u', settings)))).toMatch(expected);
});
