/**
 * Derives a cluster's current CAs from a replaced one. Each CA signs its successor, so a node that was offline during a
 * rotation, or the holder of an older join token, needs no other proof.
 */
import { fingerprintOf, proofOfPossession, extractPublicKey, splitPem } from "#lib/pki/index.ts";
import { type RotationProof, rotationProofPayload } from "#store/cluster/index.ts";

export function signRotation(
  before: { readonly certificate: string; readonly key: string },
  after: string,
): RotationProof {
  const text = rotationProofPayload(fingerprintOf(before.certificate), fingerprintOf(after));
  return { before: before.certificate, after, proof: proofOfPossession.create(before.key, text) };
}

/** Returns `trusted` (PEM) together with all successors. */
export function withSuccessorCas(trusted: string, rotationProofs: readonly RotationProof[]): string {
  const known = new Map(splitPem(trusted).map((pem) => [fingerprintOf(pem), pem]));
  for (let count = 0; count < known.size;) {
    count = known.size;
    for (const { before, after, proof } of rotationProofs) {
      const from = fingerprintOf(before);
      const to = fingerprintOf(after);
      const isTrusted = known.has(from) && !known.has(to);
      if (isTrusted && proofOfPossession.isValid(extractPublicKey(before), rotationProofPayload(from, to), proof))
        known.set(to, after);
    }
  }
  return [...known.values()].join("");
}
