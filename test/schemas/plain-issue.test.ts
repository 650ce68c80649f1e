import { describe, expect, test } from 'vitest';
import { z } from 'zod';

import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { inventorySchema } from '../../schemas/inventory.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { checkYaml, problemText } from '../../schemas/parsing/yaml-file.ts';

const schema = z.strictObject({
  version: z.literal(1),
  count: z.int().min(1).max(9),
  name: z.string().min(1).max(3),
  kind: z.enum(['a', 'b']),
  members: z.record(z.string(), z.string()),
  hosts: z.array(z.string()).min(2),
  isOn: z.boolean(),
  at: z.iso.datetime(),
});

function said(value: unknown): Readonly<Record<string, string>> {
  const { error } = schema.safeParse(value, inPlainWords);
  return Object.fromEntries(error?.issues.map((one) => [one.path.join('.'), one.message]) ?? []);
}

describe('a configuration as people write it', () => {
  const problems = (text: string) => {
    const checked = checkYaml(text, agentConfigSchema);
    return checked.ok ? [] : checked.problems.map(problemText);
  };

  test('a kind that is none is answered with those that are', () => {
    const clusters = { kv: { adapter: { kind: 'HTTP', url: 'http://h' } } };
    expect(problems(JSON.stringify({ host: 'm1', roots: ['/d'], clusters }))).toEqual([
      expect.stringMatching(
        /kv\.adapter\.kind: must be one of "http", "braft", "consul", "nomad", "vault", "openbao", "exec"$/,
      ),
    ]);
  });

  test('a name and a path are asked for in words', () => {
    expect(problems('{ "host": "m 1", "roots": ["data"] }')).toEqual([
      expect.stringMatching(/host: must be 1 to 64 letters, digits/),
      expect.stringMatching(/roots\.0: must begin with "\/"$/),
    ]);
  });

  test.each([
    ['above', '// mine\n{ "host": "m1",\n "roots": ["/d"] }', 'line 1, column 1'],
    ['behind a value', '{ "host": "m1", // mine\n "roots": ["/d"] }', 'line 1, column 17'],
    ['of several lines', '{\n  /* mine */\n "host": "m1", "roots": ["/d"] }', 'line 2, column 3'],
  ])('a comment of JavaScript %s is named, and nothing else', (_where, text, place) => {
    expect(problems(text)).toEqual([expect.stringContaining(`${place}: comments start with "#"`)]);
  });

  test('an empty file is said to be empty', () => {
    expect(problems('')).toEqual([expect.stringContaining('only comments or white space')]);
  });
});

test('what is missing, of another kind or out of bounds is said in plain words', () => {
  expect(said({})).toEqual({
    version: 'is missing: it must be 1',
    count: 'is missing: it must be a number',
    name: 'is missing: it must be text',
    kind: 'is missing: it must be one of "a", "b"',
    members: 'is missing: it must be an object',
    hosts: 'is missing: it must be a list',
    isOn: 'is missing: it must be true or false',
    at: 'is missing: it must be text',
  });
  const others = {
    version: '1',
    count: 1.5,
    name: 7,
    kind: 'c',
    members: [],
    hosts: {},
    isOn: null,
  };
  expect(said({ ...others, at: 'noon' })).toEqual({
    version: 'must be 1, not text',
    count: 'must be a whole number',
    name: 'must be text, not a number',
    kind: 'must be one of "a", "b"',
    members: 'must be an object, not a list',
    hosts: 'must be a list, not an object',
    isOn: 'must be true or false, not null',
    at: 'must be a time such as "2026-01-31T22:00:00Z"',
  });
  const bounds = { version: 1, kind: 'a', members: {}, isOn: true, at: '2026-01-31T22:00:00Z' };
  expect(said({ ...bounds, count: 10, name: '', hosts: ['h'] })).toEqual({
    count: 'must be at most 9',
    name: 'must not be empty',
    hosts: 'must have at least 2 items',
  });
});

const member = "n1: { host: m1, source: 'local:///data/kv' }";
const inventory = `version: 1\nclusters:\n  kv:\n    members:\n      ${member}\n`;

test.each([
  ['after a colon', inventory.replace(': 1', ':\u00a01'), /^line 1, column 9: a no-break space/],
  ['as indentation', inventory.replaceAll('  ', '\u00a0 '), /^line 3, column 1: .* has 6 such/],
  ['behind a value', inventory.replace(': 1', ': 1\u202f'), /^line 1, column 11: .*U\+202F/],
  ['inside a key', inventory.replace('host', 'ho\u200bst'), /^line 5, .*invisible.*U\+200B/],
  ['in JSON', '{\u00a0"version": 1, "clusters": {}}', /^line 1, column 2: a no-break space/],
  ['after one in a comment', `# a\u00a0b\n${inventory.replace(': 1', ':\u00a01')}`, /^line 2, /],
  ['a Markdown fence', `\`\`\`yaml\n${inventory}\`\`\`\n`, /^line 1, column 1: .*Markdown/],
  ['a closing fence alone', `${inventory}~~~\n`, /^line 6, column 1: .*Markdown/],
])('a pasted character gets one error that names it: %s', (_where, text, error) => {
  const checked = checkYaml(text, inventorySchema);
  expect(checked.ok ? [] : checked.problems.map(problemText)).toEqual([
    expect.stringMatching(error),
  ]);
});

test.each(["'local:///data/k\u00a0v'", 'local:///data/k\u00a0v'])(
  'a no-break space in the value %s is read, and not blamed for another mistake',
  (source) => {
    const text = inventory.replace("'local:///data/kv'", source);
    expect(checkYaml(text, inventorySchema).ok).toBe(true);
    const checked = checkYaml(`${text}colour: red\n`, inventorySchema);
    expect(checked.ok ? [] : checked.problems.map(({ line }) => line)).toEqual([6]);
  },
);

test('a file whose clusters are a list is told what they must be, and where', () => {
  const checked = checkYaml('version: 1\nclusters:\n  - cluster: kv\n', inventorySchema);
  expect(checked.ok ? [] : checked.problems.map(problemText)).toEqual([
    'line 2, column 1: clusters: must be an object, not a list',
  ]);
});
