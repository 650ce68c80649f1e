/**
 * A rollout policy as a file has it. It also accepts the values of the options of `start`, such as
 * `1h`, `50MiB` and `manual`, and yields the one form that is stored and digested.
 */
import { z } from 'zod';

import {
  bytesOf,
  bytesPerSecondOf,
  ratePattern,
  secondsOf,
  sizePattern,
  timePattern,
} from '../core/text/written-amounts.ts';
import { isKnownZone, isZoneName } from '../core/time/time-zone.ts';
import { migrationPolicySchema } from './migration.ts';
import { rolloutPolicySchema } from './rollout-policy.ts';

const { shape } = rolloutPolicySchema;
const replica = shape.replica.unwrap().shape;

type Amount = z.ZodType<number | null, number | null | undefined>;

// Each union needs its own alternatives, because the API's document omits those that are shared.
const time = () => z.string().regex(timePattern).transform(secondsOf);
const size = () => z.string().regex(sizePattern).transform(bytesOf);
const rate = () => z.string().regex(ratePattern).transform(bytesPerSecondOf);
const zero = () => z.literal(0).transform(() => null);
const none = z.literal('none').transform(() => null);

/**
 * Extends a schema by the other forms in which a file may give its value. A problem is reported in
 * the words of `stored`, unless the value is text of another form.
 */
function written<Stored extends z.ZodType>(
  stored: Stored,
  others: readonly z.ZodType<unknown, string | number>[],
  example?: string,
) {
  const convert = (given: unknown, context: z.RefinementCtx): unknown => {
    const parsed = others.map((other) => other.safeParse(given)).find(({ success }) => success);
    if (parsed !== undefined) return parsed.data;
    if (typeof given === 'string' && example !== undefined) {
      context.addIssue({ code: 'custom', message: `must be a number, or ${example}` });
    }
    return given;
  };
  return { read: z.preprocess(convert, stored), described: z.union([stored, ...others]) };
}

const seconds = <Stored extends Amount>(stored: Stored, ...more: ReturnType<typeof zero>[]) =>
  written(stored, [time(), ...more], 'a time such as 90s, 30m, 12h or 7d');

const perCluster = (word: string) => [z.literal(word).transform(() => 'per-cluster')];

const ofRollout = {
  soakSeconds: seconds(shape.soakSeconds),
  deadlineSeconds: seconds(shape.deadlineSeconds),
  approval: written(shape.approval, perCluster('manual')),
  finalize: written(shape.finalize, perCluster('auto')),
};

const threshold = written(shape.minReclaimable.unwrap(), [size()]);
const skipAfter = seconds(shape.skipBlockedAfterSeconds.unwrap());
const skipReplacedAfter = seconds(shape.skipReplacedAfterSeconds.unwrap());
const rescueAfter = seconds(replica.rescueAfterSeconds.unwrap());

const ofReplica = {
  probeEverySeconds: seconds(replica.probeEverySeconds, zero()),
  validateEverySeconds: seconds(replica.validateEverySeconds, zero()),
  proofMaxAgeSeconds: seconds(replica.proofMaxAgeSeconds),
  probeFailures: written(replica.probeFailures, [zero()]),
  bytesPerSecond: written(replica.bytesPerSecond, [rate(), none], 'a size such as 50MiB'),
};

type Form = 'read' | 'described';

function inForm<Fields extends Record<string, Record<Form, z.ZodType>>, Wanted extends Form>(
  fields: Fields,
  form: Wanted,
) {
  const entries = Object.entries(fields).map(([name, field]) => [name, field[form]]);
  return Object.fromEntries(entries) as { [Name in keyof Fields]: Fields[Name][Wanted] };
}

/** `rolloutPolicySchema` also reads stored policies, whose zones keep their meaning. */
const newPolicySchema = rolloutPolicySchema.superRefine(({ windows }, context) => {
  for (const [at, { timeZone }] of windows.entries()) {
    if (isZoneName(timeZone) || !isKnownZone(timeZone)) continue;
    const message = 'must be an IANA time zone such as "Europe/Berlin"';
    context.addIssue({ code: 'custom', path: ['windows', at, 'timeZone'], message });
  }
});

export const policyFileSchema = z
  .strictObject({
    ...shape,
    ...inForm(ofRollout, 'read'),
    minReclaimable: threshold.read.exactOptional(),
    skipBlockedAfterSeconds: skipAfter.read.exactOptional(),
    skipReplacedAfterSeconds: skipReplacedAfter.read.exactOptional(),
    replica: z.preprocess(
      (given) => (given === undefined ? {} : given),
      z.strictObject({
        ...replica,
        ...inForm(ofReplica, 'read'),
        rescueAfterSeconds: rescueAfter.read.exactOptional(),
      }),
    ),
  })
  .transform((policy): z.input<typeof rolloutPolicySchema> => policy)
  .pipe(newPolicySchema);

/** The same for editors, with every form of a value. */
export const describedPolicySchema = z.strictObject({
  ...shape,
  ...inForm(ofRollout, 'described'),
  minReclaimable: threshold.described.exactOptional(),
  skipBlockedAfterSeconds: skipAfter.described.exactOptional(),
  skipReplacedAfterSeconds: skipReplacedAfter.described.exactOptional(),
  replica: z
    .strictObject({
      ...replica,
      ...inForm(ofReplica, 'described'),
      rescueAfterSeconds: rescueAfter.described.exactOptional(),
    })
    .prefault({}),
});

/** The same for the API, whose document shows every form. */
export const requestPolicySchema = describedPolicySchema
  .meta({ id: 'RequestedPolicy' })
  .transform((policy) => policy as z.input<typeof rolloutPolicySchema>)
  .pipe(newPolicySchema);

/** The policy of a single migration for the API, with the same forms of times and sizes. */
export const requestMigrationPolicySchema = z
  .strictObject({
    ...migrationPolicySchema.shape,
    ...inForm(ofReplica, 'described'),
    soakSeconds: seconds(migrationPolicySchema.shape.soakSeconds).described,
    rescueAfterSeconds: rescueAfter.described.exactOptional(),
  })
  .prefault({})
  .transform((policy) => policy as z.input<typeof migrationPolicySchema>)
  .pipe(migrationPolicySchema);
