/** Discovers a server with the credentials and options of its enrollment as defaults. */
import { existsSync } from 'node:fs';

import { serverAccessOf } from '../../../activities/members/adapters/registry.ts';
import { parseReplica } from '../../../core/ids.ts';
import { hasVaultApi } from '../../../core/raft/programs.ts';
import { secretNames, type Discovered, type Question } from '../../contract.ts';
import { discover } from '../discover.ts';
import { secretFiles } from '../secrets.ts';
import { installedConfig, receipts } from './survey.ts';

export async function discoverAgain(given: Question): Promise<Discovered> {
  const config = await installedConfig();
  const replica = Object.keys(config?.replicas ?? {})
    .map((name) => parseReplica(name))
    .find(({ cluster }) => cluster === given.enrolledAs);
  const access =
    config && serverAccessOf(config, replica ?? { cluster: given.enrolledAs ?? '', member: '' });
  if (
    access != null &&
    access.kind !== given.program &&
    ![access.kind, given.program].every(hasVaultApi)
  )
    throw new Error(
      `its cluster ${given.enrolledAs} is one of ${access.kind}; choose another name with --cluster`,
    );
  const files = secretFiles();
  for (const name of secretNames) {
    const installed = access?.[name];
    // The shell's CA may be that of another cluster by now.
    const isGiven = name === 'caFile' ? given.isCaBinding === true : name in files;
    if (!isGiven && installed !== undefined && existsSync(installed)) files[name] = installed;
  }
  const receipt = (await receipts()).find(({ cluster }) => cluster === given.enrolledAs);
  const usualName = access?.serverName;
  const question = { ...receipt?.overrides, ...given, ...(usualName && { usualName }) };
  const found = await discover(question, files);
  const { url, serverName, caFile } = found.access;
  const isUsual =
    url === access?.url &&
    serverName === usualName &&
    [access.caFile, files.caFile].includes(caFile);
  // After one failed request, the discovery takes its next choice, which would restart the agent.
  return access == null || isUsual ? found : discover(question, files);
}
