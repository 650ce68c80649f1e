/**
 * Health answers that prove which machine gave them (OPS-9). The agent signs its answer together
 * with its machine, the replica and a challenge. The control worker makes the challenge, and
 * verifies the signature against the keys that are enrolled for the machine.
 *
 * The control worker's two activities are local ones. They pass through no task queue, where
 * another worker could take them.
 */
import { randomUUID } from 'node:crypto';

import {
  keyId,
  machineKeys,
  readSigningKey,
  readTrustedKeys,
} from '../../control/signing/key-directory.ts';
import { signatureOf, signerOf, type Statement } from '../../control/signing/signatures.ts';
import { messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { ListReplicasRequest, MemberAnswer, ReplicaPage } from '../contract.ts';

export interface ChallengedAnswer {
  readonly host: string;
  readonly replica: ReplicaName;
  readonly challenge: string;
  readonly answer: MemberAnswer;
}

export interface AnswerActivities {
  /** A workflow's own random numbers could be predicted from its history. */
  newChallenge(): Promise<string>;
  /** @returns why the answer does not count; null if it does */
  verifyAnswer(given: ChallengedAnswer): Promise<string | null>;
}

/** @throws `key.unusable` */
export async function signAnswer(keyDir: string, given: ChallengedAnswer): Promise<MemberAnswer> {
  const signature = signatureOf(statementOf(given), await readSigningKey(keyDir));
  return { ...given.answer, signature };
}

/** @param keyDir without one, no answer counts */
export function createAnswerActivities(keyDir: string | undefined): AnswerActivities {
  return {
    newChallenge: async () => randomUUID(),
    verifyAnswer: async (given) =>
      keyDir === undefined
        ? 'the rollout is signed, but a control worker has no keys to verify answers with: start it with --key-dir'
        : problemOf(keyDir, statementOf(given), given).catch(messageOf),
  };
}

/** A page of discovered replicas. An operator's key signs the rollout that is made from it. */
export interface ChallengedPage {
  readonly host: string;
  readonly request: Pick<ListReplicasRequest, 'after' | 'discover'>;
  readonly answer: ReplicaPage;
}

/** @throws `key.unusable` */
export async function signPage(keyDir: string, given: ChallengedPage): Promise<ReplicaPage> {
  const signature = signatureOf(pageStatement(given), await readSigningKey(keyDir));
  return { ...given.answer, signature };
}

/** @returns why the page does not count; null if it does @throws `key.unusable` */
export function verifyPage(keyDir: string, given: ChallengedPage): Promise<string | null> {
  return problemOf(keyDir, pageStatement(given), given);
}

function pageStatement({ host, request, answer }: ChallengedPage): Statement {
  const { signature: _signature, ...said } = answer;
  const text = canonicalJson([host, request.after, request.discover?.challenge ?? '', said]);
  return { purpose: 'quorumshift-discovery/1', text };
}

async function problemOf(
  keyDir: string,
  statement: Statement,
  { host, answer }: ChallengedAnswer | ChallengedPage,
): Promise<string | null> {
  const subject = `the answer for machine ${host}`;
  if (answer.signature === undefined) {
    return `${subject} is not signed: enroll the machine, or stop the agent that poses as it`;
  }
  const key = signerOf(statement, answer.signature);
  if (key === null) return `${subject} has an invalid signature`;
  if (machineKeys(await readTrustedKeys(keyDir), host).includes(key)) return null;
  return `${subject} is signed with key ${keyId(key)}, which is revoked or not enrolled for it`;
}

function statementOf({ host, replica, challenge, answer }: ChallengedAnswer): Statement {
  const { signature: _signature, ...said } = answer;
  const text = canonicalJson([host, replicaText(replica), challenge, said]);
  return { purpose: 'quorumshift-health/1', text };
}
