/**
 * Finds the present authorities of a cluster from one that was replaced. Each authority signs its successor, so a node that
 * was off during the replacement, and the owner of an older join token, need no other proof.
 */
import { fingerprintOf, keyProof, publicKeyIn, splitPem } from "#lib/pki/index.ts";
import { type Succession, successionText } from "#store/cluster/index.ts";

export function signSuccession(
  before: { readonly certificate: string; readonly key: string },
  after: string,
): Succession {
  const text = successionText(fingerprintOf(before.certificate), fingerprintOf(after));
  return { before: before.certificate, after, proof: keyProof.create(before.key, text) };
}

/** Returns `trusted` (PEM) together with all successors. */
export function followSuccessions(trusted: string, successions: readonly Succession[]): string {
  const known = new Map(splitPem(trusted).map((pem) => [fingerprintOf(pem), pem]));
  for (let count = 0; count < known.size;) {
    count = known.size;
    for (const { before, after, proof } of successions) {
      const from = fingerprintOf(before);
      const to = fingerprintOf(after);
      const isTrusted = known.has(from) && !known.has(to);
      if (isTrusted && keyProof.isValid(publicKeyIn(before), successionText(from, to), proof)) known.set(to, after);
    }
  }
  return [...known.values()].join("");
}
