/** Asks Prometheus, and compares each series of the result with the gate's threshold. */
import { z } from 'zod';

import { unknownAnswer, type GateAnswer } from '../../core/gates/gates.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { QueryGate } from '../../schemas/receivers.ts';
import { post } from '../notifications/webhook.ts';

const mostBytes = 1024 * 1024;

const sample = z.tuple([z.number(), z.string()]);

/** https://prometheus.io/docs/prometheus/latest/querying/api/#instant-queries */
const responseSchema = z.union([
  z.object({ status: z.literal('error'), errorType: z.string() }),
  z.object({
    status: z.literal('success'),
    warnings: z.array(z.string()).nullish(),
    data: z.union([
      z.object({
        resultType: z.literal('vector'),
        result: z.array(z.object({ value: sample })).nullable(),
      }),
      z.object({ resultType: z.literal('scalar'), result: sample }),
    ]),
  }),
]);

/** @throws if the server does not respond */
export async function askPrometheus(gate: QueryGate, query: string): Promise<GateAnswer> {
  const url = new URL(gate.prometheus);
  url.pathname = `${url.pathname.replace(/\/+$/, '')}/api/v1/query`;
  const body = new URLSearchParams({ query, timeout: String(gate.timeoutSeconds) });
  const response = await post(url, { ...gate, body });
  const text = await textOf(response);
  if (text === null) return unknownAnswer('the result is larger than 1 MiB: aggregate the query');
  const { data: parsed } = responseSchema.safeParse(jsonOf(text));
  if (!response.ok || parsed?.status === 'error') {
    const kind = parsed?.status === 'error' ? ` (${oneLine(parsed.errorType).slice(0, 40)})` : '';
    return unknownAnswer(`Prometheus responded with status ${response.status}${kind}`);
  }
  if (parsed === undefined) return unknownAnswer('the result is no instant vector or scalar');
  // Thanos and remote reads report missing data as a warning. Hints about the query are harmless.
  if (parsed.warnings?.some((warning) => !warning.startsWith('PromQL ')))
    return unknownAnswer('Prometheus warns that the result may be incomplete');
  const { resultType, result } = parsed.data;
  const samples = resultType === 'scalar' ? [result] : (result ?? []).map(({ value }) => value);
  return judge(
    gate,
    samples.map(([, value]) => Number(value.replace('Inf', 'Infinity'))),
  );
}

function judge(
  { min = -Infinity, max = Infinity, empty }: QueryGate,
  values: number[],
): GateAnswer {
  if (values.length === 0)
    return { answer: empty, value: null, reason: empty === 'pass' ? '' : 'the result is empty' };
  const numbers = values.filter((value) => !Number.isNaN(value));
  const high = numbers.reduce((a, b) => Math.max(a, b), -Infinity);
  const low = numbers.reduce((a, b) => Math.min(a, b), Infinity);
  if (high > max) return answerOf('fail', high, `above the maximum of ${max}`);
  if (low < min) return answerOf('fail', low, `below the minimum of ${min}`);
  if (numbers.length < values.length) return unknownAnswer('the result is NaN');
  return answerOf('pass', max - high <= low - min ? high : low, '');
}

function answerOf(answer: GateAnswer['answer'], value: number, reason: string): GateAnswer {
  return { answer, value: Number.isFinite(value) ? value : null, reason };
}

/** Null if the body is too large. */
async function textOf({ body }: Response): Promise<string | null> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += piece.length;
    if (bytes > mostBytes) return null;
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString('utf8');
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
