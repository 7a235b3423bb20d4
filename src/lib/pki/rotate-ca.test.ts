import { expect, test } from "bun:test";
import { parseCa, splitPem } from "./authority.ts";
import { createCa, createKey, issueCertificate, type KeyPair } from "./certificate.ts";
import { describeCertificate } from "./describe.ts";
import { type CaPemFiles, rotateCa, rotationSteps } from "./rotate-ca.ts";
import { seal, unseal } from "./seal.ts";

const times = { nowMs: Date.UTC(2026, 0, 1), validDays: 10 };
const old = await createCa({ commonName: "old", ...times });
const next = await createCa({ commonName: "next", ...times });
const before: CaPemFiles = { certificates: old.certificate, keys: old.key };

const nameOf = ({ certificate }: KeyPair): string => describeCertificate(certificate, "").commonName;

function summary({ certificates, keys }: CaPemFiles): string {
  const authority = parseCa(certificates, keys)!;
  const trusted = splitPem(authority.trusted).map((certificate) => nameOf({ certificate, key: "" }));
  return `${nameOf(authority)} signs, ${nameOf(authority.published)} serves, trusted: ${trusted.toSorted().join(", ")}`;
}

test("the new CA is trusted before it signs, and signs before the old one is removed", () => {
  let files = before;
  const seen = rotationSteps.map((step) => summary((files = rotateCa(files, next, step))));
  expect(seen).toEqual([
    "old signs, old serves, trusted: next, old",
    "next signs, old serves, trusted: next, old",
    "next signs, next serves, trusted: next, old",
    "next signs, next serves, trusted: next",
  ]);
});

test("CA rotation steps can be skipped or repeated", () => {
  for (const step of rotationSteps) {
    const direct = rotateCa(before, next, step);
    expect(rotateCa(direct, next, step)).toEqual(direct);
    for (const earlier of rotationSteps.slice(0, rotationSteps.indexOf(step))) {
      expect(summary(rotateCa(rotateCa(before, next, earlier), next, step))).toBe(summary(direct));
    }
  }
});

test("a certificate identifies the CA that signed it", async () => {
  const request = { commonName: "x", dnsNames: ["a.b"], ipAddresses: ["10.0.0.1"], usages: ["server"] as const };
  const { certificate } = await issueCertificate(next, { ...request, ...times });
  const input = describeCertificate(certificate, old.certificate + next.certificate);
  expect(input).toMatchObject({
    commonName: "x",
    names: ["a.b", "10.0.0.1"],
    notAfterMs: times.nowMs + 10 * 86_400_000,
    issuer: describeCertificate(next.certificate, "").fingerprint,
  });
  expect(describeCertificate(certificate, old.certificate).issuer).toBe("");
});

test("a sealed message can be decrypted only with the recipient's key, and only if unmodified", () => {
  const owner = createKey();
  const other = createKey();
  const sealed = seal(owner.publicKey, old.key);
  expect(unseal(owner.key, sealed)).toBe(old.key);
  expect(() => unseal(other.key, sealed)).toThrow();
  const changed = Buffer.from(sealed, "base64");
  changed[200]! ^= 1;
  expect(() => unseal(owner.key, changed.toString("base64"))).toThrow();
});
