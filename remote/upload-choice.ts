/**
 * Chooses each server's upload from its inspection, and packs each once. A server gets the Node of
 * this process if it is sure to run that, which needs no network, and otherwise the official build.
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
import { givenArchive, officialNode, type NodeSources } from './runtime/official-node.ts';
import { officialNeeds } from './upload-needs.ts';
import { packUpload, type Upload } from './upload.ts';
import { waitingFor } from './waits.ts';

/** Gets the output of `inspectScript`. Returns the upload, or the obstacles to having one. */
export type UploadChoice = (facts: string) => Promise<Upload | string[]>;

/** The libraries that glibc and the compiler bring, and that the official build uses too. */
const basicLibraries = /^lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|atomic)\.so\b/;

/**
 * Judges whether a server of this platform runs a build of Node. A distribution's build uses
 * further libraries such as OpenSSL, whose file names do not show that they are too old.
 */
export function runsNode(facts: string, needs: ElfNeeds): 'yes' | 'perhaps' | 'no' {
  if (needs.hasOwnPaths || libraryObstacles(facts, needs).length > 0) return 'no';
  return needs.libraries.every((name) => basicLibraries.test(name)) ? 'yes' : 'perhaps';
}

export function uploadChoice(sources: NodeSources): UploadChoice {
  const packed = new Map<string, Promise<Upload>>();
  let ownNeeds: Promise<ElfNeeds> | undefined;

  async function runsOwnNode(
    facts: string,
    platform: string,
  ): Promise<ReturnType<typeof runsNode>> {
    const { arch, machine, node } = ownRuntime();
    if (process.platform !== 'linux' || platform !== `Linux ${machine}`) return 'no';
    if (givenArchive(sources, arch) !== undefined) return 'no';
    return runsNode(facts, await (ownNeeds ??= elfNeeds(node)));
  }

  function pack(name: string, find: () => Promise<AgentRuntime>): Promise<Upload | string[]> {
    const { say } = sources;
    const upload =
      packed.get(name) ??
      find().then((runtime) =>
        waitingFor('the agent to be packed', say, () => packUpload(say, runtime)),
      );
    packed.set(name, upload);
    return upload.catch((error: unknown) => {
      if (error instanceof RuntimeUnavailable) return [oneLine(error.message)];
      throw error;
    });
  }

  async function official(facts: string, platform: string): Promise<Upload | string[]> {
    const architecture = architectures.find(({ machine }) => platform === `Linux ${machine}`);
    if (architecture === undefined)
      return [`it is ${oneLine(platform)}, and the agent needs Linux on x86-64 or arm64`];
    const obstacles = libraryObstacles(facts, officialNeeds());
    if (obstacles.length > 0) return obstacles;
    return pack(architecture.arch, () => officialNode(architecture, sources));
  }

  return async (facts) => {
    const [platform = 'unknown'] = valuesOf(facts, 'platform');
    const runsOwn = await runsOwnNode(facts, platform);
    const found = runsOwn === 'yes' ? [] : await official(facts, platform);
    // Without a download, a Node that may work is better than none. The server tries it first.
    return Array.isArray(found) && runsOwn !== 'no' ? pack('own', async () => ownRuntime()) : found;
  };
}
