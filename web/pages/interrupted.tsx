/** The rollouts that have no workflow. Temporal's lists lack those that it has lost. */
import { subjectText } from '../../core/situation/commands.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls } from '../api.ts';
import { Panel } from '../parts/panel.tsx';
import { linkTo } from '../route.ts';

const askEveryMs = 10_000;

export function Interrupted() {
  const params = { query: { only: 'rollouts' as const } };
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/orphans', { params })), {
    name: 'the interrupted rollouts',
    everyMs: askEveryMs,
    isAside: true,
  });
  if (refusal !== null) {
    return <p class="soft">It is not known whether a rollout is interrupted. {refusal.message}.</p>;
  }
  const rollouts = data?.rollouts ?? [];
  if (rollouts.length === 0) return null;
  return (
    <Panel title="Interrupted rollouts">
      {rollouts.map(({ workflowId, rolloutId, situation }) => {
        const [kind, name = ''] = workflowId.split('/');
        return (
          <p key={workflowId}>
            <a href={linkTo(kind === 'fleet' ? 'fleet' : 'cluster', name)}>
              {subjectText(workflowId)}
            </a>{' '}
            <span class="soft">
              {rolloutId} has no workflow{situation && `: ${situationTexts(situation).join('; ')}`}
            </span>
          </p>
        );
      })}
    </Panel>
  );
}
