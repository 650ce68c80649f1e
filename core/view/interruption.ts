/** A run that has no workflow, and that a resume continues (OPS-16). */
import { holdText, type Hold } from '../migration/holds.ts';

export const interruptionCauses = ['terminated', 'abandoned', 'failed', 'lost'] as const;

export interface Interruption {
  readonly cause: (typeof interruptionCauses)[number];
  /** The replicas whose records show that their nodes are stopped. */
  readonly down: readonly string[];
  /** The replicas whose agents have not answered. Null if the replicas are unknown. */
  readonly unchecked: readonly string[] | null;
  readonly hold: Hold | null;
  readonly next: string;
}

const causeTexts: Readonly<Record<Interruption['cause'], string>> = {
  terminated: 'its workflow was terminated',
  abandoned: 'it was abandoned',
  failed: 'its last workflow has failed',
  lost: 'Temporal no longer has its workflow',
};

const shownNames = 5;

/** Whether Temporal's own report leaves that open. */
export function mayBeInterrupted({
  run,
  outcome,
}: {
  readonly run: string;
  readonly outcome?: string | null;
}): boolean {
  return run !== 'running' && (run !== 'completed' || outcome === 'abandoned');
}

/** `kv/n1`, `cluster kv` or `fleet prod`. */
export function subjectText(workflowId: string): string {
  return workflowId.startsWith('replica/')
    ? workflowId.slice('replica/'.length)
    : workflowId.replace('/', ' ');
}

export function resumeCommand(workflowId: string): string {
  const [kind, ...names] = workflowId.split('/');
  return `quorumshift ${kind === 'replica' ? '' : `${kind} `}resume ${names.join('/')}`;
}

/** Begins with what matters most: whether a node is down. */
export function interruptionText({ cause, down, unchecked, hold }: Interruption): string {
  const unknown =
    unchecked === null
      ? 'its nodes were not checked'
      : `${listText(unchecked)} could not be checked`;
  const nodes = [
    ...(down.length === 0 ? [] : [`${listText(down)} ${down.length === 1 ? 'is' : 'are'} down`]),
    ...(unchecked?.length === 0 ? [] : [unknown]),
  ];
  const held = hold === null ? [] : [holdText(hold)];
  return [
    ...(nodes.length > 0 ? nodes : ['it has left no node down']),
    causeTexts[cause],
    ...held,
  ].join('; ');
}

function listText(names: readonly string[]): string {
  const more = names.length > shownNames ? ` and ${names.length - shownNames} more` : '';
  return `${names.slice(0, shownNames).join(', ')}${more}`;
}
