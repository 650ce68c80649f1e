/** The inventory's machines, as their agents report them. */
import { isInTransition } from '../../core/phases.ts';
import { countText, durationText } from '../../core/text/amount-text.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { now } from '../clock.ts';
import { Facts } from '../parts/facts.tsx';
import { Findings } from '../parts/findings.tsx';
import { FoundList } from '../parts/found-list.tsx';
import { Badge, Mark } from '../parts/mark.tsx';
import { NoInventory } from '../parts/no-inventory.tsx';
import { Refused } from '../parts/refused.tsx';
import { linkTo } from '../route.ts';
import { capitalized, familyOf } from '../wording.ts';

type Host = Schemas['Host'];
type Listed = Schemas['HostList']['items'][number];

/** Each machine that is shown costs two short workflows, this often. */
const shownAtOnce = 12;
const everyMs = 5_000;

/** An agent that is up answers sooner. The server waits longer before it gives up. */
const silentMs = 3_000;

const shownReplicas = 12;

/** A smaller difference between two clocks may be the time that the answer took. */
const leastSkewMs = 10_000;

export function Machines() {
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/hosts')), {
    name: 'the machines',
    everyMs,
  });
  const items = data?.items ?? [];
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Machines</h1>
          {data !== null && (
            <p class="meta">{countText(items.length, 'machine')} in the inventory</p>
          )}
        </div>
      </div>
      {items.length === 0 && <NoInventory refusal={data === null ? refusal : 'missing'} />}
      <FoundList
        items={items}
        label="Search by name"
        textOf={({ host }) => host}
        atOnce={shownAtOnce}
      >
        {(shown) => (
          <div class="cards">
            {shown.map((listed) => (
              <Machine key={listed.host} listed={listed} />
            ))}
          </div>
        )}
      </FoundList>
    </>
  );
}

function Machine({ listed }: { readonly listed: Listed }) {
  const { host } = listed;
  const ask = async () => {
    const found = await answered(calls.GET('/v1/hosts/{host}', { params: { path: { host } } }));
    return { ...found, skewMs: (found.agent?.nowMs ?? Date.now()) - Date.now() };
  };
  const { data, refusal, askedMs } = useAnswer(ask, { name: `machine ${host}`, everyMs });
  const waitedMs = askedMs === null || data?.agent == null ? 0 : now.value - askedMs;
  const silent = { tone: 'asks', text: `No answer for ${durationText(waitedMs)}` } as const;
  const unknown = { tone: 'waits', text: refusal === null ? 'Asking …' : 'Unknown' } as const;
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>{host}</h2>
        <Badge
          {...(data === null ? unknown : waitedMs >= silentMs ? silent : stateOf(data, listed))}
        />
      </div>
      {refusal !== null && <Refused refusal={refusal} />}
      {data?.problem != null && <p class="soft">{problemText(data)}</p>}
      {data?.agent != null && (
        <>
          <Facts
            facts={{
              Agent: `version ${data.agent.version}`,
              'Agent id': <code title={data.agent.agentId}>{data.agent.agentId.slice(0, 8)}…</code>,
              Clock: skewText(data.skewMs),
            }}
          />
          <Findings findings={data.agent.findings} />
        </>
      )}
      {data !== null && <Replicas {...data} />}
    </section>
  );
}

function stateOf({ agent, replicas }: Host, { agentId }: Listed) {
  // It has listed its replicas, but its checks take longer.
  if (agent === null && replicas !== null) return { tone: 'asks', text: 'Agent is slow' } as const;
  if (agent === null) return { tone: 'failed', text: 'Agent unreachable' } as const;
  if (agentId !== null && agentId !== agent.agentId) {
    return { tone: 'failed', text: 'Not the agent of the inventory' } as const;
  }
  const failed = agent.findings.filter(({ ok }) => !ok).length;
  if (failed > 0) return { tone: 'asks', text: `${countText(failed, 'check')} failed` } as const;
  return { tone: 'done', text: 'Agent ready' } as const;
}

function problemText({ agent, replicas, problem }: Host): string {
  const isSlow = agent === null && replicas !== null;
  return isSlow ? 'Its checks did not finish in time.' : capitalized(problem ?? '');
}

function skewText(ms: number): string | null {
  if (Math.abs(ms) < leastSkewMs) return null;
  return `${durationText(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'} this browser`;
}

function Replicas({ declared, replicas }: Host) {
  const nameOf = ({ cluster, member }: Host['declared'][number]) => `${cluster}/${member}`;
  const reported = new Map(replicas?.map((one) => [nameOf(one.replica), one]));
  const isOpen = (name: string) => (reported.get(name)?.phase ?? 'ended') !== 'ended';
  const all = [...new Set([...declared.map(nameOf), ...reported.keys()])];
  const names = all.toSorted((a, b) => Number(isOpen(b)) - Number(isOpen(a)));
  return (
    <>
      <h3>
        Replicas <span class="count">{names.length}</span>
      </h3>
      <ul class="replicas">
        {names.slice(0, shownReplicas).map((name) => {
          const { primary = null, phase = null, problem = null } = reported.get(name) ?? {};
          const tone = isInTransition(phase) ? 'moving' : 'soaking';
          return (
            <li key={name}>
              {isOpen(name) ? <a href={linkTo('replica', name)}>{name}</a> : <span>{name}</span>}
              {problem !== null && <Mark tone="failed" text={problem} />}
              {isOpen(name) && <Mark tone={tone} text={phase?.replace('swap', 'cutover') ?? ''} />}
              <small>{primary !== null && familyOf(primary.log)}</small>
            </li>
          );
        })}
      </ul>
      {names.length > shownReplicas && <small>and {names.length - shownReplicas} more</small>}
    </>
  );
}
