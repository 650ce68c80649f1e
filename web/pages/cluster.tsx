/** The rollout of a cluster: its members in their order, who is next, and why it waits. */
import { effectText } from '../../core/migration/compaction.ts';
import { phaseDescription } from '../../core/phases.ts';
import { bytesText, countText } from '../../core/text/amount-text.ts';
import type { MemberView } from '../../core/view/cluster-view.ts';
import { clusterProgress } from '../../core/view/run-progress.ts';
import { isOpen } from '../../core/view/run-view.ts';
import { Actions } from '../actions/actions.tsx';
import { Concerned } from '../actions/concerned.tsx';
import type { ActionContext } from '../actions/definitions.ts';
import { runContext } from '../actions/run-context.ts';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Gates } from '../parts/gates.tsx';
import { Goal, Uri } from '../parts/goal.tsx';
import { Mark } from '../parts/mark.tsx';
import { Panel } from '../parts/panel.tsx';
import { Bar, Progress } from '../parts/progress.tsx';
import { RunHead } from '../parts/run-head.tsx';
import { SoakLeft, Time } from '../parts/time.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { capitalized } from '../wording.ts';

type ClusterRollout = Schemas['ClusterRollout'];
type ClusterStatus = Schemas['ClusterStatus'];

export function Cluster({ name }: { readonly name: string }) {
  const path = `/v1/clusters/${encodeURIComponent(name)}/events`;
  const live = useLive<ClusterRollout>(path, 'this rollout');
  const { state, refusal } = live;
  const { status = null, rolloutId: id } = state ?? {};
  const answered = state !== null && status !== null ? { cluster: state, status } : null;
  return (
    <>
      <RunHead of="cluster" name={name} id={id} report={state} refusal={refusal}>
        <Actions
          {...runContext({ kind: 'cluster', name, id }, live)}
          {...(answered && membersContext(answered))}
        />
      </RunHead>
      {answered && <Status {...answered} />}
    </>
  );
}

interface Answered {
  readonly cluster: ClusterRollout;
  readonly status: ClusterStatus;
}

function membersContext({ cluster: { summary }, status }: Answered): Partial<ActionContext> {
  const at = (...stages: string[]) =>
    summary.members.filter(({ member }) =>
      status.members.some((one) => one.member === member && stages.includes(one.stage)),
    );
  const names = (members: readonly MemberView[]) => members.map(({ member }) => member);
  const listed = (title: string, members: readonly MemberView[]) => (
    <Concerned title={title} names={members.map(({ member, host }) => `${member} on ${host}`)} />
  );
  const begun = at('moving', 'soaking', 'failed').filter(
    (one) => one.headline.state !== 'rolled-back',
  );
  const soaking = at('soaking');
  return {
    allowed: summary.actions.map((one) =>
      one === 'skip' && status.departed ? 'skip --departed' : one,
    ),
    parts: {
      skip: names(at('pending', 'failed', 'rolled-back')),
      'skip --departed': status.departed ?? [],
      rollback: names(begun),
    },
    loses: `The old storage of ${names(soaking).join(', ')} will no longer be usable.`,
    named: { complete: { only: names(soaking) } },
    concerns: {
      approve: listed('Members that cut over', at('moving', 'pending', 'failed')),
      complete: listed('Members that are finalized', soaking),
      rollback: listed('Members that roll back', begun.toReversed()),
      abandon: listed('Members that continue independently', begun),
    },
  };
}

function Status({ cluster, status }: Answered) {
  const { summary } = cluster;
  const { members, waiting } = summary;
  const isRunning = isOpen(cluster);
  const next = members.find(({ headline }) => isRunning && headline.state === 'pending')?.member;
  const progress = clusterProgress(summary);
  return (
    <>
      <Waiting waiting={waiting} />
      <Gates {...summary} />
      <div class="columns">
        <Panel title="Members, in migration order" note={progress?.text}>
          {progress !== null && <Bar parts={progress.parts} />}
          <ol class="members">
            {members.map((view) => (
              <Member
                key={view.member}
                view={view}
                cluster={cluster}
                isNext={view.member === next}
              />
            ))}
          </ol>
        </Panel>
        <div>
          {isRunning && <Health status={status} />}
          <Panel title="Rollout">
            <Goal summary={summary} />
          </Panel>
        </div>
      </div>
    </>
  );
}

function Health({ status: { members, refusals } }: { readonly status: ClusterStatus }) {
  const checkedMs = Math.max(...members.map(({ standing }) => standing?.atMs ?? 0));
  if (refusals.length === 0 && checkedMs <= 0) return null;
  const checked = (
    <>
      checked <Time at={checkedMs} seconds />
    </>
  );
  return (
    <Panel title="Raft group" note={checkedMs > 0 ? checked : null}>
      {refusals.length === 0 ? (
        <Mark tone="done" text="Healthy at its last check" />
      ) : (
        <Mark tone="failed" text="It cannot safely lose a member now" />
      )}
      {refusals.map(({ member, reason }) => (
        <p key={`${member}${reason}`} class="soft">
          {member !== null && <strong>{member}: </strong>}
          {reason}
        </p>
      ))}
    </Panel>
  );
}

const modeTexts = {
  live: 'keeps running',
  stopped: 'stops for the migration',
  binary: 'stops for the upgrade',
} as const;

function Member({
  view,
  cluster,
  isNext,
}: {
  readonly view: MemberView;
  readonly cluster: ClusterRollout;
  readonly isNext: boolean;
}) {
  const { member, host, headline, inUse, phase, progress, waiting, reason, soakEndsMs } = view;
  const own = cluster.status?.members.find((one) => one.member === member);
  const { report, size, standing, step, migrationId = null } = own ?? {};
  const attempt = cluster.migrations.find(({ replica }) => replica.member === member)?.attempt;
  const link = linkTo('replica', `${cluster.cluster}/${member}`);
  return (
    <li>
      <div>
        {migrationId === null ? <strong>{member}</strong> : <a href={link}>{member}</a>}
        {isNext && <small class="tag">next</small>}
        <p class="meta">
          <span>{host}</span>
          {standing != null && <span>{roleText(standing)}</span>}
          {size != null && <span>{bytesText(size.bytes)}</span>}
          {size != null && <span>{modeTexts[size.mode]}</span>}
        </p>
        {inUse !== null && (
          <small>
            Uses <Uri text={inUse} />
          </small>
        )}
      </div>
      <div>
        <Mark {...headline} />
        {phase !== null && (
          <p class="soft">
            {step === 'binary' && 'Program upgrade: '}
            {soakEndsMs === null ? (
              capitalized(phaseDescription(phase, view.direction))
            ) : (
              <SoakLeft endsMs={soakEndsMs} />
            )}
          </p>
        )}
        <Progress progress={progress} />
        {attempt?.lastFailure != null && (
          <p>
            Attempt {attempt.number}. The last one failed: {attempt.lastFailure}
          </p>
        )}
        {reason !== null && reason !== waiting?.reason && <p>{reason}</p>}
        {view.effect && <p>{effectText(view.effect)}</p>}
        {report?.soakProblem != null && <p>{report.soakProblem}</p>}
        {waiting !== null && (
          <p>
            {waiting.reason}. What to do: {waiting.remedy}
          </p>
        )}
      </div>
    </li>
  );
}

function roleText({ role, lag }: { readonly role: string; readonly lag: string | null }): string {
  if (lag === null || lag === '0') return role;
  return `${role}, ${countText(Number(lag), 'entry', 'entries')} behind`;
}
