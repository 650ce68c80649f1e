/** The rollout of a cluster: its members in their order, who is next, and why it waits. */
import { phases } from '../../core/phases.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { Actions } from '../actions/actions.tsx';
import type { Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { useLive } from '../live.ts';
import { Aim } from '../parts/aim.tsx';
import { Mark } from '../parts/mark.tsx';
import { NotYet } from '../parts/not-yet.tsx';
import { Progress } from '../parts/progress.tsx';
import { RunHead, Silent } from '../parts/run-head.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { headlineShown } from '../state-text.ts';

type ClusterRollout = Schemas['ClusterRollout'];
type Member = Schemas['ClusterSummary']['members'][number];

export function Cluster({ name }: { readonly name: string }) {
  const path = `/v1/clusters/${encodeURIComponent(name)}/events`;
  const { state, refusal } = useLive<ClusterRollout>(path);
  if (state === null) return <NotYet name={`Cluster ${name}`} refusal={refusal} />;
  const { status, summary, rolloutId } = state;
  return (
    <>
      <RunHead name={`Cluster ${name}`} summary={summary} report={state} />
      {status === null ? <Silent summary={summary} /> : <Status cluster={state} status={status} />}
      <p class="soft">Rollout {rolloutId}</p>
    </>
  );
}

function Status({
  cluster,
  status,
}: {
  readonly cluster: ClusterRollout;
  readonly status: Schemas['ClusterStatus'];
}) {
  const { members, refusals } = status;
  const { summary } = cluster;
  const { waiting, actions, members: inOrder } = summary;
  const isRunning = cluster.run === 'running';
  const next = inOrder.find(({ headline }) => isRunning && headline.state === 'pending')?.member;
  const checkedMs = Math.max(...members.map(({ standing }) => standing?.atMs ?? 0));
  const soaking = members.filter(({ stage }) => stage === 'soaking').map(({ member }) => member);
  return (
    <>
      {isRunning && <Waiting waiting={waiting} />}
      {isRunning && (
        <Actions
          subject={{ kind: 'cluster', name: cluster.cluster }}
          allowed={actions}
          parts={members.map(({ member }) => member)}
          loses={`The old storage of ${soaking.join(', ')} will no longer be usable.`}
        />
      )}
      {isRunning && refusals.length > 0 && (
        <section>
          <h2>The group cannot safely lose a member now</h2>
          <ul>
            {refusals.map(({ member, reason }) => (
              <li key={`${member}${reason}`}>
                {member !== null && <strong>{member}: </strong>}
                {reason}
              </li>
            ))}
          </ul>
        </section>
      )}
      {isRunning && refusals.length === 0 && checkedMs > 0 && (
        <p>
          <Mark shape="done" text="The group was healthy at its last check" />{' '}
          <small>checked {timeText(checkedMs)}</small>
        </p>
      )}
      <Aim summary={summary} />
      <h2>Members, in migration order</h2>
      <ol class="members">
        {inOrder.map((member) => (
          <MemberItem
            key={member.member}
            member={member}
            cluster={cluster}
            isNext={member.member === next}
          />
        ))}
      </ol>
    </>
  );
}

const modeTexts = {
  live: 'migrates while it runs',
  stopped: 'is stopped for the migration',
  binary: 'is stopped for the upgrade',
} as const;

function MemberItem({
  member,
  cluster,
  isNext,
}: {
  readonly member: Member;
  readonly cluster: ClusterRollout;
  readonly isNext: boolean;
}) {
  const { member: name, host, headline, phase, progress, waiting, reason } = member;
  const own = cluster.status?.members.find((one) => one.member === name);
  const { report, size, standing, step, migrationId = null } = own ?? {};
  const full = `${cluster.cluster}/${name}`;
  return (
    <li>
      <div class="member">
        <span class="name">
          {migrationId === null ? name : <a href={linkTo('replica', full)}>{name}</a>}
          <small> on {host}</small>
        </span>
        <Mark {...headlineShown(headline)} />
        <small>
          {[
            standing == null ? '' : roleText(standing),
            size == null ? '' : `${bytesText(size.bytes)}, ${modeTexts[size.mode]}`,
          ]
            .filter((text) => text !== '')
            .join(' · ')}
        </small>
        {isNext && <small class="next">next</small>}
      </div>
      {phase !== null && (
        <p>
          {step === 'binary' && 'Program upgrade: '}
          {phases[phase].says}
        </p>
      )}
      <Progress progress={progress} />
      {reason !== null && reason !== waiting?.reason && <p>{reason}</p>}
      {report?.soakProblem != null && <p>{report.soakProblem}</p>}
      {waiting !== null && (
        <p class="soft">
          {waiting.reason}. What to do: {waiting.remedy}
        </p>
      )}
    </li>
  );
}

function roleText({ role, lag }: { readonly role: string; readonly lag: string | null }): string {
  return lag === null || lag === '0' ? role : `${role}, ${lag} entries behind`;
}
