/** Certificates and keys of the cluster's own authorities. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign, verify, X509Certificate } from "node:crypto";
import { backdateMs, importSigningKey, loadX509, randomSerial, signingAlgorithm, toPem } from "./x509.ts";

/** Certificate and private key, both PEM. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

export interface CertificateRequest {
  readonly commonName: string;
  /** Kubernetes takes them as the groups of a client. */
  readonly organizations?: readonly string[];
  readonly dnsNames?: readonly string[];
  readonly ipAddresses?: readonly string[];
  readonly usages: readonly ("client" | "server")[];
  readonly nowMs: number;
  readonly validDays: number;
}

const dayMs = 86_400_000;

/** A self-signed authority. It can sign leaf certificates, but no other authorities. */
export async function createAuthority(request: {
  readonly commonName: string;
  readonly nowMs: number;
  readonly validDays: number;
}): Promise<KeyPair> {
  const x509 = await loadX509();
  const keys = await crypto.subtle.generateKey(signingAlgorithm, true, ["sign", "verify"]);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: randomSerial(),
    name: distinguishedName(request.commonName, []),
    notBefore: new Date(request.nowMs - backdateMs),
    notAfter: new Date(request.nowMs + request.validDays * dayMs),
    signingAlgorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate: toPem(certificate), key: await privateKeyPem(keys.privateKey) };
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
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(authority.certificate);
  const signingKey = await importSigningKey(authority.key);
  const names = [
    ...(request.dnsNames ?? []).map((value) => ({ type: "dns" as const, value })),
    ...(request.ipAddresses ?? []).map((value) => ({ type: "ip" as const, value })),
  ];
  const usages = request.usages.map((usage) =>
    usage === "client" ? x509.ExtendedKeyUsage.clientAuth : x509.ExtendedKeyUsage.serverAuth,
  );
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: randomSerial(),
    subject: distinguishedName(request.commonName, request.organizations ?? []),
    issuer: issuer.subject,
    notBefore: new Date(request.nowMs - backdateMs),
    notAfter: new Date(Math.min(request.nowMs + request.validDays * dayMs, issuer.notAfter.getTime())),
    signingAlgorithm,
    publicKey: await importPublicKey(publicKey),
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages),
      await x509.AuthorityKeyIdentifierExtension.create(issuer),
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return toPem(certificate);
}

/** A new P-256 key pair: PKCS #8 and SPKI, PEM. */
export function createKey(): { readonly key: string; readonly publicKey: string } {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    publicKey: publicKey.export({ type: "spki", format: "pem" }).toString(),
  };
}

/**
 * Whether `authority` issued the certificate to `commonName` with all `subjectNames`, and it is valid now and for
 * `marginDays` more.
 */
export function isCurrent(
  pair: KeyPair,
  want: {
    readonly authority: string;
    readonly commonName: string;
    readonly subjectNames: readonly string[];
    readonly nowMs: number;
    readonly marginDays: number;
  },
): boolean {
  const certificate = new X509Certificate(pair.certificate);
  if (!certificate.verify(createPublicKey(want.authority))) return false;
  // After a crash during a renewal, the key is new and the certificate is not.
  if (!certificate.checkPrivateKey(createPrivateKey(pair.key))) return false;
  if (!isValidFor(pair.certificate, want)) return false;
  if (!certificate.subject.split("\n").includes(`CN=${want.commonName}`)) return false;
  return want.subjectNames.every((name) =>
    isIpAddress(name) ? certificate.checkIP(name) !== undefined : certificate.checkHost(name) !== undefined,
  );
}

export function publicKeyOf(privateKeyPem: string): string {
  return createPublicKey(createPrivateKey(privateKeyPem)).export({ type: "spki", format: "pem" }).toString();
}

/** Whether the certificate is valid now and for `marginDays` more. */
export function isValidFor(
  certificate: string,
  { nowMs, marginDays }: { readonly nowMs: number; readonly marginDays: number },
): boolean {
  const { validFrom, validTo } = new X509Certificate(certificate);
  return Date.parse(validFrom) <= nowMs && nowMs + marginDays * dayMs <= Date.parse(validTo);
}

/** Whether `signCertificate` accepts this key. */
export function isPublicKey(pem: string): boolean {
  try {
    return createPublicKey(pem).asymmetricKeyDetails?.namedCurve === "prime256v1";
  } catch {
    return false;
  }
}

/** Proves that the sender of `text` has a key. `publicKey`: SPKI, PEM. */
export const keyProof = {
  create: (key: string, text: string): string => sign("sha256", Buffer.from(text), key).toString("base64"),
  isValid: (publicKey: string, text: string, proof: string): boolean =>
    verify("sha256", Buffer.from(text), publicKey, Buffer.from(proof, "base64")),
};

function isIpAddress(name: string): boolean {
  return /^[\d.]+$/.test(name) || name.includes(":");
}

/** A structured name, because the library reverses the order of a name that is given as text. */
function distinguishedName(commonName: string, organizations: readonly string[]): Record<string, string[]>[] {
  return [...organizations.map((organization) => ({ O: [organization] })), { CN: [commonName] }];
}

export async function privateKeyPem(key: CryptoKey): Promise<string> {
  const bytes = await crypto.subtle.exportKey("pkcs8", key);
  const lines =
    Buffer.from(bytes)
      .toString("base64")
      .match(/.{1,64}/g) ?? [];
  return `-----BEGIN PRIVATE KEY-----\n${lines.join("\n")}\n-----END PRIVATE KEY-----\n`;
}

function importPublicKey(pem: string): Promise<CryptoKey> {
  const der = createPublicKey(pem).export({ type: "spki", format: "der" });
  return crypto.subtle.importKey("spki", new Uint8Array(der), signingAlgorithm, true, ["verify"]);
}
