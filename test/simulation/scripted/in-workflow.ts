/** Runs a part of a workflow by itself, so that a test chooses its state and its moment. */
import { WorkflowRun } from '../temporal/workflow-run.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

/** `work` may await only what a workflow may. Whatever it has started continues afterwards. */
export function inWorkflow<Result>(
  fleet: ScriptedFleet,
  workflowId: string,
  work: (run: WorkflowRun) => Result | Promise<Result>,
): Promise<Result> {
  const info = { workflowId, runId: '2', firstExecutionRunId: '1', continueAsNewSuggested: false };
  const run = new WorkflowRun({ server: fleet.server, info, onClose: () => {} });
  const working = async (): Promise<Result> => work(run);
  return fleet.during(
    new Promise<Result>((resolve) => void run.activate(0, () => resolve(working()))),
  );
}
