/** Finds damaged keys and certificates by their content alone, on a node's disk or in a backup. */
import { createPublicKey, X509Certificate } from "node:crypto";
import { issuerOf, parseCa, splitPem } from "./authority.ts";
import { proofOfPossession, publicKeyOf } from "./certificate.ts";
import { caNames, kubeletQuarantineFile, sharedPkiFiles } from "./file-names.ts";

export interface PkiDamage {
  /** A file name, such as `ca.key`. */
  readonly name: string;
  /** Completes "NAME is …". */
  readonly reason: string;
  /** Whether a server issues the file again when it starts. */
  readonly isReissuable: boolean;
}

const authorities = Object.keys(caNames);

/** Checks the `pki` directory of a server. `files` holds the texts by file name. */
export function findPkiDamage(files: ReadonlyMap<string, string>): readonly PkiDamage[] {
  const reasons = new Map<string, string>();
  for (const name of sharedPkiFiles) if (!files.has(name)) reasons.set(name, "missing");
  for (const [name, text] of files) {
    if (!isPkiFileValid(name, text))
      reasons.set(name, name.endsWith(".key") ? "not a valid private key" : "not a valid certificate");
  }

  for (const name of authorities) {
    const certificates = `${name}.crt`;
    const keys = `${name}.key`;
    if (reasons.has(certificates) || reasons.has(keys)) continue;
    if (!parseCa(files.get(certificates) ?? "", files.get(keys) ?? ""))
      reasons.set(keys, `not the key of ${certificates}`);
  }
  return Array.from(reasons, ([name, reason]) => ({
    name,
    reason,
    isReissuable: !sharedPkiFiles.includes(name) && name !== "node.key",
  }));
}

/**
 * Reports whether a PEM file holds only usable keys or certificates. A CA's own signature is checked too, but a leaf
 * certificate's signature is not.
 */
export function isPkiFileValid(name: string, text: string): boolean {
  if (!/\.(crt|key)$/.test(name)) return true;
  if (name === kubeletQuarantineFile.name && text === kubeletQuarantineFile.none) return true;
  const blocks = splitPem(text);
  const isAuthority = authorities.some((each) => name === `${each}.crt`);
  try {
    // A damaged delimiter would hide one block of several.
    if (blocks.length === 0 || blocks.reduce((rest, block) => rest.replace(block.trim(), ""), text).includes("-----"))
      return false;
    if (name.endsWith(".key")) return blocks.every(canSign);
    return blocks.every((block) => (isAuthority ? isValidAuthority(block) : createPublicKey(block)));
  } catch {
    return false;
  }
}

const canSign = (key: string): boolean =>
  proofOfPossession.isValid(publicKeyOf(key), "", proofOfPossession.create(key, ""));

const isValidAuthority = (certificate: string): boolean =>
  new X509Certificate(certificate).ca && issuerOf(certificate, certificate) !== undefined;
