/** `quorumshift verify --proof`: compares an earlier proof with the current instances. */
import { fail, hasCode, isNoInstance } from '../../core/errors.ts';
import type { Side } from '../../core/migration/losses.ts';
import type { Proof } from '../../schemas/proof.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { provenCopies } from '../../storage/binding/migration/proven-copies.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { checkProof, type ProofVerdict } from '../../storage/equivalence/check-proof.ts';
import { readProof } from '../../storage/equivalence/proof.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { openNamed } from '../../storage/uris/open-checked-family.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { withProgress } from '../text/progress.ts';

/** The text for a side that cannot be read. */
type SideVerdict = ProofVerdict | 'deleted' | 'not-found';

const said: Readonly<Record<SideVerdict, string>> = {
  'as-proven': 'matches the proof',
  'log-as-proven': 'its log matches the proof up to the cut, and has been written to since',
  trimmed: 'cannot be checked, because a snapshot has replaced entries of the cut',
  'log-differs': 'its log differs from the proof: a leader has replaced entries, or it is damaged',
  deleted: 'deleted since',
  'not-found': 'not found: it was deleted, or a later migration has moved it',
};

/**
 * @throws `state.different` when a side differs from what was proven, `usage.invalid` when the file
 *   is not a proof, `data.corrupt`, `instance.locked` while a process holds an instance
 */
export async function verifyProof(
  file: string,
  output: OutputFormat,
  families = defaultFamilies(),
): Promise<void> {
  const proof = await readProof(files, file);
  if (proof === null) throw fail('usage.invalid', { reason: `there is no file ${file}` });
  const inPlace = await provenCopies({ files, families }, proof);
  const urisOf = (side: Side) => inPlace?.[side] ?? proof[side].uris;
  const verdict = (side: Side) =>
    inPlace === null
      ? verdictOn(families, proof, proof[side].uris)
      : verdictInPlace(families, proof, inPlace[side]);
  const source = await verdict('source');
  const target = await verdict('target');
  const { digest } = proof.source;
  const { firstIndex, lastIndex } = proof.cut;
  print(output, { t: 'proof', digest, cut: proof.cut, source, target }, () =>
    [
      `proof   ${digest} of ${firstIndex}..${lastIndex}, made ${proof.createdAt}`,
      `source  ${urisOf('source').log}: ${said[source]}`,
      `target  ${urisOf('target').log}: ${said[target]}`,
      ...(proof.vaultDb
        ? [
            `also    ${proof.vaultDb.path}: ${proof.vaultDb.keys} keys were equal then; not read again`,
          ]
        : []),
    ].join('\n'),
  );
  if (source !== 'log-differs' && target !== 'log-differs') return;
  const { log } = urisOf(source === 'log-differs' ? 'source' : 'target');
  throw fail('state.different', { summary: `"${log}": ${said['log-differs']}` });
}

async function verdictOn(
  families: FamilyRegistry,
  proof: Proof,
  uris: InstanceUris,
): Promise<SideVerdict> {
  const places = await urisBehindFences({ files, families }, uris);
  if (places === null) return 'deleted';
  // A fence shows that the disk is mounted, so data that is missing behind it was deleted.
  const isFenced = ownPaths(families, places).join() !== ownPaths(families, uris).join();
  const instance = await families
    .open(places, 'read-only', { files, isAudited: true })
    .catch((error: unknown) => {
      if (isFenced && isNoInstance(error)) return null;
      throw error;
    });
  return instance === null ? 'deleted' : checkAndClose(proof, instance);
}

async function verdictInPlace(
  families: FamilyRegistry,
  proof: Proof,
  uris: InstanceUris | null,
): Promise<SideVerdict> {
  if (uris === null) return 'not-found';
  const instance = await openNamed(families, uris, { files, isAudited: true }).catch(
    (error: unknown) => {
      // A copy in another family has taken the path.
      if (hasCode(error, 'instance.misnamed')) return null;
      throw error;
    },
  );
  return instance === null ? 'not-found' : checkAndClose(proof, instance);
}

async function checkAndClose(proof: Proof, instance: Instance): Promise<ProofVerdict> {
  try {
    return await withProgress('verify', (options) => checkProof(proof, instance, options));
  } finally {
    await instance.close();
  }
}
