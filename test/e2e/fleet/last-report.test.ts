import { expect, test } from 'vitest';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { clusterWorkflowId } from '../../../core/ids.ts';
import { quiet } from '../../../core/log.ts';
import { memberReportSignal, type MemberStatus } from '../../../workflows/messages.ts';
import { missing } from '../../setup/toolchain.ts';
import { given, withClusters } from '../../soak/fleet/steered-clusters.ts';
import { eventually } from '../support/eventually.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';

const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';

/** The machines answer late, so that the report arrives before their records. */
const setting = { bin, clusters: 1, delayMs: 300, seed: 5, log: quiet };

test.skipIf(missing('temporal'))(
  'a restarted rollout retries a rolled-back member, even if the member’s last report arrives before the records are read',
  () =>
    withClusters(setting, {}, async ({ temporal }, [rollout]) => {
      if (rollout === undefined) throw new Error('there is one cluster');
      const { cluster } = rollout;
      const client = new ClusterClient({ client: temporal, identity: 'operator' });
      const run = temporal.workflow.getHandle(clusterWorkflowId(cluster));
      const untilOne = (what: string, is: (one: MemberStatus) => boolean) =>
        eventually(what, async () => (await client.status(cluster)).status?.members.find(is));
      await client.start(rollout);
      const { member } = await untilOne('one to begin', (one) => one.report?.phase != null);
      await client.rollback(cluster, { member, reason: given });
      const { report } = await untilOne('it to be back', (one) => one.report?.outcome != null);
      if (report === null) throw new Error('it has reported');
      await run.terminate(given);

      await client.start(rollout);
      await run.signal(memberReportSignal, report);
      await resumeAsAdvised(client, cluster);
      const again = await untilOne('its second try', ({ migrationId }) => migrationId === 'r-s2');
      expect(again.member).toBe(member);
    }),
);
