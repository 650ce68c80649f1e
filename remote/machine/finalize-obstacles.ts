/** Makes finalize's check of the setting beforehand, so that no server is finalized alone. */
import { recordStore } from '../../activities/agent-context.ts';
import { revertedSetting } from '../../activities/server/site-steps.ts';
import { quiet } from '../../core/log.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import { agentConfigFile } from '../contract.ts';
import { openReplicas, readJob } from './installation.ts';

export function finalizeObstacles(): Promise<string[]> {
  return revertedSettings({ ok: false });
}

export function finalizeWarnings(): Promise<string[]> {
  return revertedSettings({ ok: true });
}

async function revertedSettings({ ok }: { readonly ok: boolean }): Promise<string[]> {
  const context = await agentContext(await readAgentConfig(agentConfigFile), quiet);
  const terms = (await readJob()) ?? {};
  const obstacles: string[] = [];
  for (const replica of await openReplicas()) {
    const migration = (await recordStore(context, { replica }).read())?.migration;
    const found = migration && (await revertedSetting(context, migration, terms));
    if (found?.ok === ok) obstacles.push(`${replica.member}: ${found.measured} (${found.remedy})`);
  }
  return obstacles;
}
