/** The samples that the server keeps of a replica. */
import { useRef } from 'preact/hooks';

import { useAnswer, type Answer } from './answer.ts';
import { answered, calls, type Schemas } from './api.ts';

type History = Schemas['ReplicaHistory'];
type Replica = { readonly cluster: string; readonly member: string };

/** As often as the server measures, and as many as it keeps. */
const everyMs = 5_000;
const mostSamples = 720;

function historyOf({ cluster, member }: Replica, after: number): Promise<History> {
  const params = { path: { cluster, member }, query: { after } };
  return answered(calls.GET('/v1/migrations/{cluster}/{member}/history', { params }));
}

/** The samples stay while the server does not answer. */
export function useHistory(replica: Replica): History & Pick<Answer<unknown>, 'refusal'> {
  const known = useRef<History['samples']>([]);
  const lastMs = () => known.current.at(-1)?.atMs ?? 0;
  const ask = async () => {
    const { samples, problem } = await historyOf(replica, lastMs());
    const fresh = samples.filter(({ atMs }) => atMs > lastMs());
    known.current = [...known.current, ...fresh].slice(-mostSamples);
    return problem;
  };
  const { data, refusal } = useAnswer(ask, { name: 'the charts', everyMs });
  return { samples: known.current, problem: data, refusal };
}
