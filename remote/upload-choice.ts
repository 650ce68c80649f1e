/**
 * Chooses each server's upload from its inspection, and packs each once. A server gets the Node of
 * this process if it can run that, which needs no network, and otherwise the official build.
 */
import { oneLine } from '../core/text/one-line.ts';
import { libraryObstacles, valuesOf } from './machine-obstacles.ts';
import {
  architectures,
  ownRuntime,
  RuntimeUnavailable,
  type AgentRuntime,
} from './runtime/agent-runtime.ts';
import { elfNeeds, type ElfNeeds } from './runtime/elf-needs.ts';
import { officialNode, type NodeSources } from './runtime/official-node.ts';
import { officialNeeds } from './upload-needs.ts';
import { packUpload, type Upload } from './upload.ts';

/** Gets the output of `inspectScript`. Returns the upload, or the obstacles to having one. */
export type UploadChoice = (facts: string) => Promise<Upload | string[]>;

export function uploadChoice(sources: NodeSources): UploadChoice {
  const packed = new Map<string, Promise<Upload>>();
  let ownNeeds: Promise<ElfNeeds> | undefined;

  async function runsOwnNode(facts: string, platform: string): Promise<boolean> {
    const { machine, node } = ownRuntime();
    if (process.platform !== 'linux' || platform !== `Linux ${machine}`) return false;
    const needs = await (ownNeeds ??= elfNeeds(node));
    return !needs.hasOwnPaths && libraryObstacles(facts, needs).length === 0;
  }

  function pack(name: string, find: () => Promise<AgentRuntime>): Promise<Upload | string[]> {
    const upload = packed.get(name) ?? find().then((runtime) => packUpload(sources.say, runtime));
    packed.set(name, upload);
    return upload.catch((error: unknown) => {
      if (error instanceof RuntimeUnavailable) return [oneLine(error.message)];
      throw error;
    });
  }

  return async (facts) => {
    const [platform = 'unknown'] = valuesOf(facts, 'platform');
    if (await runsOwnNode(facts, platform)) return pack('own', async () => ownRuntime());
    const architecture = architectures.find(({ machine }) => platform === `Linux ${machine}`);
    if (architecture === undefined)
      return [`it is ${oneLine(platform)}, and the agent needs Linux on x86-64 or arm64`];
    const obstacles = libraryObstacles(facts, officialNeeds());
    if (obstacles.length > 0) return obstacles;
    return pack(architecture.arch, () => officialNode(architecture, sources));
  };
}
