/** `quorumshift verify --proof`: compares an earlier proof with the current instances. */
import { fail, hasCode } from '../../core/errors.ts';
import type { Proof } from '../../schemas/proof.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { checkProof, type ProofVerdict } from '../../storage/equivalence/check-proof.ts';
import { readProof } from '../../storage/equivalence/proof.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { withProgress } from '../text/progress.ts';
import { sharedPaths } from '../../storage/binding/fences/in-place.ts';

/** The text for a side that cannot be read. */
type SideVerdict = ProofVerdict | 'deleted';

const said: Readonly<Record<SideVerdict, string>> = {
  'as-proven': 'matches the proof',
  'log-as-proven': 'its log matches the proof up to the cut, and has been written to since',
  trimmed: 'cannot be checked, because a snapshot has replaced entries of the cut',
  'log-differs': 'its log differs from the proof: a leader has replaced entries, or it is damaged',
  deleted: 'deleted since',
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
  if (sharedPaths(families, { source: proof.source.uris, target: proof.target.uris }) !== null) {
    throw fail('usage.invalid', {
      reason: `${file} is the proof of a migration in place, so its URIs do not tell the two copies apart; compare the digest that "quorumshift inspect <uri>" prints with ${proof.source.digest}`,
    });
  }
  const source = await verdictOn(families, proof, proof.source.uris);
  const target = await verdictOn(families, proof, proof.target.uris);
  const { digest } = proof.source;
  const { firstIndex, lastIndex } = proof.cut;
  print(output, { t: 'proof', digest, cut: proof.cut, source, target }, () =>
    [
      `proof   ${digest} of ${firstIndex}..${lastIndex}, made ${proof.createdAt}`,
      `source  ${proof.source.uris.log}: ${said[source]}`,
      `target  ${proof.target.uris.log}: ${said[target]}`,
    ].join('\n'),
  );
  if (source !== 'log-differs' && target !== 'log-differs') return;
  const { log } = source === 'log-differs' ? proof.source.uris : proof.target.uris;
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
  const instance = await families.open(places, 'read-only', { files }).catch((error: unknown) => {
    if (isFenced && hasCode(error, 'instance.missing')) return null;
    throw error;
  });
  if (instance === null) return 'deleted';
  try {
    return await withProgress('verify', (options) => checkProof(proof, instance, options));
  } finally {
    await instance.close();
  }
}
