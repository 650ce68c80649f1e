/** A machine whose C++ processes create their replicas, and whose storage host does not run. */
import { readFile } from 'node:fs/promises';

import { initializeState } from '../../../host/handover/initialize-state.ts';
import { hostConfigSchema } from '../../../schemas/host-config.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { makeHostPlace, type HostPlace } from '../../host/support/host-process.ts';
import { Operator } from '../../host/support/hosts-of-a-test.ts';

export interface LoneMachine {
  readonly place: HostPlace;
  readonly operator: Operator;
  readonly data: string;
  /** Has the directory of each member in the storage host's state. */
  readonly state: string;
  /** Commands for a `StoreDriver`. The node has the name of its member. */
  readonly open: (member?: string, create?: string) => string;
  readonly remove: (member?: string) => string;
}

export async function loneMachine({ isInitialized = true } = {}): Promise<LoneMachine> {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const { directory, socket } = place;
  const config = hostConfigSchema.parse(JSON.parse(await readFile(place.config, 'utf8')));
  if (isInitialized) await initializeState(nodeFileLayer, config);
  const data = `${directory}/data`;
  const named = (member: string): string =>
    `${member} ${socket} kv/${member} local://${data}/${member} ${directory}/${member}`;
  return {
    place,
    operator: new Operator(place),
    data,
    state: `${directory}/state/replicas/kv`,
    open: (member = 'n1', create = 'rocksdb') => `open-capable-node ${named(member)} ${create}`,
    remove: (member = 'n1') => `remove-node ${named(member)}`,
  };
}
