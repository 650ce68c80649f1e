import { isUncheckable, isWarning, passedText } from '../../core/migration/warnings.ts';
import { isNews } from '../../core/view/plan-notes.ts';
import type { Schemas } from '../api.ts';
import { capitalized } from '../wording.ts';
import { Shape } from './mark.tsx';

type Finding = Schemas['Finding'];

/** Failed checks and warnings in full. The others are behind their count. */
export function Findings({ findings }: { readonly findings: readonly Finding[] }) {
  const quiet = findings.filter((one) => !isNews(one));
  return (
    <>
      <ul class="findings">{findings.filter(isNews).map(item)}</ul>
      {quiet.length > 0 && (
        <details>
          <summary>{passedText(findings)}</summary>
          <ul class="findings">{quiet.map(item)}</ul>
        </details>
      )}
    </>
  );
}

function item(finding: Finding) {
  const { ok, check, measured, limit, remedy } = finding;
  const [tone, text] = !ok
    ? (['failed', 'Failed'] as const)
    : isWarning(finding)
      ? (['asks', 'Warning'] as const)
      : isUncheckable(finding)
        ? (['waits', 'Note'] as const)
        : (['done', 'Passed'] as const);
  return (
    <li key={check}>
      <Shape tone={tone} />
      <div>
        <span class="hidden">{text}: </span>
        {capitalized(check)}: <span class={ok ? 'soft' : ''}>{measured}</span>
        {!ok && <small>Needs: {limit}</small>}
        {remedy !== '' && <small>What to do: {remedy}</small>}
      </div>
    </li>
  );
}
