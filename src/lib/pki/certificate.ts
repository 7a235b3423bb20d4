/** Creates and checks the certificates and keys issued by the cluster's CAs. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign, verify, X509Certificate } from "node:crypto";
import type { CertificateContent, LeafCertificateContent } from "./encode-certificate.ts";

/** The certificate and the private key are both in PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

export type CertificateRequest = LeafCertificateContent;

const dayMs = 86_400_000;

/** The encoder is loaded on first use: a restart with valid certificates signs none. */
const loadEncoder = () => import("./encode-certificate.ts");

/** Creates a self-signed CA, which can sign leaf certificates and cross-sign its successor. */
export async function createCa(request: CertificateContent): Promise<KeyPair> {
  const { key } = createKey();
  return { certificate: (await loadEncoder()).encodeCa(key, request), key };
}

/**
 * Returns the CA's certificate with critical name constraints (RFC 5280 §4.2.1.10) that permit only these domains, their
 * subdomains, and these IP addresses. The name and key stay the same. A certificate with those constraints is returned
 * unchanged.
 */
export async function constrainCa(
  authority: KeyPair,
  domains: readonly string[],
  addresses: readonly string[] = [],
): Promise<string> {
  return (await loadEncoder()).encodeConstrainedCa(authority, domains, addresses);
}

/** Signs another CA's certificate. A server that sends the result is also trusted by clients of `authority`. */
export async function crossSign(authority: KeyPair, certificate: string): Promise<string> {
  return (await loadEncoder()).encodeCrossCertificate(authority, certificate);
}

export async function issueCertificate(authority: KeyPair, request: CertificateRequest): Promise<KeyPair> {
  const { key, publicKey } = createKey();
  return { certificate: await signCertificate(authority, publicKey, request), key };
}

/** Signs a certificate for a public key, SPKI PEM. Rejects keys that are not P-256. */
export async function signCertificate(
  authority: KeyPair,
  publicKey: string,
  request: CertificateRequest,
): Promise<string> {
  if (!isPublicKey(publicKey)) throw new Error("certificates are issued only for P-256 keys");
  return (await loadEncoder()).encodeLeaf(authority, publicKey, request);
}

/** Creates a P-256 key pair as PKCS #8 and SPKI, in PEM. */
export function createKey(): { readonly key: string; readonly publicKey: string } {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    publicKey: publicKey.export({ type: "spki", format: "pem" }).toString(),
  };
}

/**
 * Returns whether `authority` issued the certificate to `commonName` with all `subjectNames`, and it is valid now and
 * for `marginDays` more.
 */
export function isCertificateCurrent(
  pair: KeyPair,
  want: {
    readonly authority: string;
    readonly commonName: string;
    readonly subjectNames: readonly string[];
    readonly nowMs: number;
    readonly marginDays: number;
  },
): boolean {
  if (!isIssuedPair(pair, want.authority)) return false;
  const certificate = new X509Certificate(pair.certificate);
  if (!isValidFor(pair.certificate, want)) return false;
  if (!certificate.subject.split("\n").includes(`CN=${want.commonName}`)) return false;
  return want.subjectNames.every((name) =>
    isIpAddress(name) ? certificate.checkIP(name) !== undefined : certificate.checkHost(name) !== undefined,
  );
}

/** Returns false for damaged files, and after a crash during a renewal has left a new key with the old certificate. */
function isIssuedPair(pair: KeyPair, authority: string): boolean {
  try {
    const certificate = new X509Certificate(pair.certificate);
    return certificate.verify(createPublicKey(authority)) && certificate.checkPrivateKey(createPrivateKey(pair.key));
  } catch {
    return false;
  }
}

export function publicKeyOf(privateKeyPem: string): string {
  return createPublicKey(createPrivateKey(privateKeyPem)).export({ type: "spki", format: "pem" }).toString();
}

/** Returns whether the certificate is valid now and for `marginDays` more. */
export function isValidFor(
  certificate: string,
  { nowMs, marginDays }: { readonly nowMs: number; readonly marginDays: number },
): boolean {
  const { validFrom, validTo } = new X509Certificate(certificate);
  return Date.parse(validFrom) <= nowMs && nowMs + marginDays * dayMs <= Date.parse(validTo);
}

/** Returns whether `signCertificate` accepts this key. */
export function isPublicKey(pem: string): boolean {
  try {
    return createPublicKey(pem).asymmetricKeyDetails?.namedCurve === "prime256v1";
  } catch {
    return false;
  }
}

/** Signs and verifies proofs that the sender of `text` holds a private key. `publicKey` is SPKI in PEM. */
export const proofOfPossession = {
  create: (key: string, text: string): string => sign("sha256", Buffer.from(text), key).toString("base64"),
  isValid: (publicKey: string, text: string, proof: string): boolean =>
    verify("sha256", Buffer.from(text), publicKey, Buffer.from(proof, "base64")),
};

function isIpAddress(name: string): boolean {
  return /^[\d.]+$/.test(name) || name.includes(":");
}
