/** The rollout of a cluster: its members in their order, who is next, and why it waits. */
import { phases } from '../../core/phases.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { Actions } from '../actions/actions.tsx';
import type { Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { useLive } from '../live.ts';
import { Mark } from '../parts/mark.tsx';
import { NotYet } from '../parts/not-yet.tsx';
import { Progress } from '../parts/progress.tsx';
import { RunHead, Silent } from '../parts/run-head.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { stateShown, waitShown } from '../state-text.ts';

type ClusterRollout = Schemas['ClusterRollout'];
type Member = Schemas['MemberStatus'];

export function Cluster({ name }: { readonly name: string }) {
  const path = `/v1/clusters/${encodeURIComponent(name)}/events`;
  const { state, refusal } = useLive<ClusterRollout>(path);
  if (state === null) return <NotYet name={`Cluster ${name}`} refusal={refusal} />;
  const { status, run, rolloutId } = state;
  const stage = run === 'running' ? (status?.stage ?? null) : (status?.outcome ?? run);
  return (
    <>
      <RunHead
        name={`Cluster ${name}`}
        state={stage}
        isWaiting={run === 'running' && status?.waiting != null}
        report={state}
      />
      {status === null ? <Silent run={run} /> : <Status cluster={state} status={status} />}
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
  const { members, order, waiting, refusals, actions } = status;
  const isRunning = cluster.run === 'running';
  // The order has those that have not begun; the others come before them.
  const place = ({ member }: Member) => order.indexOf(member);
  const inOrder = members.toSorted((a, b) => place(a) - place(b));
  const next = isRunning ? inOrder.find(({ stage }) => stage === 'pending')?.member : undefined;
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
  const { member: name, host, stage, report, size, reason, standing, step } = member;
  const migration = cluster.migrations.find(({ replica }) => replica.member === name);
  // A report is older than what its own workflow answers.
  const { phase = null, waiting = null } = migration?.status ?? report ?? {};
  const isOpen = stage === 'moving' || stage === 'soaking' || stage === 'failed';
  const full = `${cluster.cluster}/${name}`;
  return (
    <li>
      <div class="member">
        <span class="name">
          {member.migrationId === null ? name : <a href={linkTo('replica', full)}>{name}</a>}
          <small> on {host}</small>
        </span>
        <Mark {...(isOpen ? openShown(stage, waiting) : stateShown(stage))} />
        <small>
          {[
            standing == null ? '' : roleText(standing),
            size === null ? '' : `${bytesText(size.bytes)}, ${modeTexts[size.mode]}`,
          ]
            .filter((text) => text !== '')
            .join(' · ')}
        </small>
        {isNext && <small class="next">next</small>}
      </div>
      {isOpen && phase !== null && phase !== 'ended' && (
        <p>
          {step === 'binary' && 'Program upgrade: '}
          {phases[phase].says}
        </p>
      )}
      {migration !== undefined && <Progress progress={migration.progress} />}
      {reason !== null && reason !== waiting?.reason && stage !== 'finalized' && <p>{reason}</p>}
      {report?.soakProblem != null && <p>{report.soakProblem}</p>}
      {isOpen && waiting !== null && !isByRollout(waiting) && (
        <p class="soft">
          {waiting.reason}. What to do: {waiting.remedy}
        </p>
      )}
    </li>
  );
}

/** What the rollout says once for all members, above them. */
function isByRollout({ kind }: Schemas['Waiting']): boolean {
  return kind === 'approval' || kind === 'finalize' || kind === 'soak';
}

function openShown(stage: string, waiting: Schemas['Waiting'] | null) {
  if (waiting === null || waiting.kind === 'finalize') return stateShown(stage);
  return waitShown(waiting.kind === 'approval' ? 'rollout' : waiting.kind);
}

function roleText({ role, lag }: { readonly role: string; readonly lag: string | null }): string {
  return lag === null || lag === '0' ? role : `${role}, ${lag} entries behind`;
}
