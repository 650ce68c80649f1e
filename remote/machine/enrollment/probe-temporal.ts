/** Connects to Temporal as the agent will, before any of its credentials is on the disk. */
import { messageOf } from '../../../core/errors.ts';
import { environmentPath } from '../../../core/installed-paths.ts';
import { textAt } from '../../../install/change-files.ts';
import { revealedVariables } from '../../concealed-files.ts';
import type { EnrollmentCalls } from '../../enrollment.ts';

const answerMs = 15_000;

export const probeTemporal: EnrollmentCalls['probeTemporal'] = async ({ variables, files }) => {
  const { connectClient, temporalTarget } =
    await import('../../../worker/temporal/temporal-connection.ts');
  const { requireListening } = await import('../../../worker/temporal/require-listening.ts');
  const present = (await textAt(environmentPath)) ?? '';
  const given = Object.entries(revealedVariables(variables, present)).map(([name, value]) =>
    name.endsWith('_PATH') && value in files
      ? ([name.replace(/PATH$/, 'DATA'), files[value]] as const)
      : ([name, value] as const),
  );
  // Neither root's profile nor a proxy applies to the agent.
  const own = process.env;
  process.env = { TEMPORAL_CONFIG_FILE: '/nonexistent', ...Object.fromEntries(given) };
  let isListening = false;
  try {
    const target = temporalTarget();
    isListening = await requireListening(target.address);
    const client = await connectClient(target, answerMs);
    const { namespaceInfo } = await client
      .withDeadline(Date.now() + answerMs, () =>
        client.workflowService.describeNamespace({ namespace: target.namespace }),
      )
      .finally(() => void client.connection.close());
    return { id: namespaceInfo?.id ?? '' };
  } catch (error) {
    // gRPC reports a refused handshake as a time-out.
    const hint = isListening ? '; the port is open, so check TLS and the credentials' : '';
    return { problem: `${messageOf(error)}${hint}` };
  } finally {
    process.env = own;
  }
};
