import { describe, expect, test } from 'vitest';

import { buildProgram } from '../../cli/program/build-program.ts';
import { wrapAtWords } from '../../cli/watch/fit-lines.ts';
import { parsePolicy } from '../../control/inventory/inventory-file.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';

const target = 'sqlite:///new/{member}';
const policyOf = (given: object) =>
  parsePolicy(defaultFamilies(), JSON.stringify({ target, ...given }), 'policy.yaml');

describe('a policy file', () => {
  test.each([
    [{}, {}],
    [{ soakSeconds: '1h' }, { soakSeconds: 3_600 }],
    [{ deadlineSeconds: '2d' }, { deadlineSeconds: 172_800 }],
    [{ approval: 'manual' }, { approval: 'per-cluster' }],
    [{ finalize: 'auto' }, { finalize: 'per-cluster' }],
    [{ replica: { bytesPerSecond: '50MiB' } }, { replica: { bytesPerSecond: 52_428_800 } }],
    [{ replica: { bytesPerSecond: 'none' } }, {}],
    [{ replica: { probeEverySeconds: 0 } }, { replica: { probeEverySeconds: null } }],
  ])('takes %j as options do', (written, meant) => {
    expect(policyOf(written)).toEqual(rolloutPolicySchema.parse({ target, ...meant }));
  });

  test.each([
    [{ soakSeconds: 'soon' }, /soakSeconds: must be a number, or a time such as 90s[^\n]*$/],
    [{ soakSeconds: '999d' }, /soakSeconds: must be at most/],
    [{ target: null }, /target: is missing/],
  ])('refuses %j', (written, message) => {
    expect(() => policyOf(written)).toThrow(message);
  });
});

test.each(['', 'cluster', 'fleet'])('the commands of "%s" take --wait and --yes', async (kind) => {
  const program = await buildProgram([kind || 'status']);
  const { commands } = program.commands.find((one) => one.name() === kind) ?? program;
  const optionsOf = (name: string) => commands.find((one) => one.name() === name)?.options ?? [];
  for (const name of ['resume', 'rollback', 'finalize']) {
    const options = optionsOf(name);
    expect(options.map(({ long }) => long)).toEqual(expect.arrayContaining(['--wait', '--yes']));
    const until = options.find(({ long }) => long === '--until');
    const example = until?.description.split(' ').at(-1) ?? '';
    expect(until?.parseArg?.(example, '')).toBe(example);
  }
});

test('a narrow terminal gets whole words, and a command on one line', () => {
  const [digest, command] = ['d'.repeat(64), 'next     quorumshift approve kv/n1 --proof abc'];
  const lines = wrapAtWords(`waiting  approval of proof ${digest} is needed\n${command}`, 40);
  expect(lines.split('\n').map((line) => line.trim())).toEqual([
    'waiting  approval of proof',
    digest,
    'is needed',
    command,
  ]);
});

test('a schedule’s time is shown on the clocks of its zone', () => {
  const shown = zonedText('2026-07-04T20:00:00.000Z', 'Europe/Berlin');
  expect(shown).toBe('Sat 2026-07-04 22:00 Europe/Berlin');
});
