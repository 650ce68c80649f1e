/** Preflight: whether a machine that enforces orders would accept the key of the start. */
import type { Finding, PreflightScope } from '../../../activities/contract.ts';
import { gatherFindings, Obstacle } from '../../../activities/preflight/findings.ts';
import { keyId, orderKeys, readTrustedKeys } from '../../../control/signing/key-directory.ts';
import { readOrders } from './grants.ts';

/** Empty if the request does not say who signs. The orders themselves are checked when they act. */
export async function keyFindings(
  keyDir: string,
  { orderKey, signed }: PreflightScope,
): Promise<readonly Finding[]> {
  const used =
    orderKey === undefined
      ? readOrders(Object.values(signed ?? {})).map(({ key }) => key)
      : [orderKey];
  const [first] = used;
  if (first === undefined) return [];
  const { findings, check } = gatherFindings();
  await check('key for orders', 'a key that the machine trusts', async () => {
    if (first === null) {
      throw new Obstacle(
        'the machine requires signed orders, and this client has no key',
        'use an API that has the key (--api), or set QUORUMSHIFT_KEY_DIR',
      );
    }
    const trusted = orderKeys(await readTrustedKeys(keyDir)).find((key) => used.includes(key));
    if (trusted !== undefined) return keyId(trusted);
    throw new Obstacle(
      `key ${keyId(first)} is revoked or not trusted on the machine`,
      `sign with the current key, or copy the control plane’s "trusted-keys" to ${keyDir} there`,
    );
  });
  return findings;
}
