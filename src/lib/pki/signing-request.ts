/** Signs PKCS #10 requests. The certificate takes only the key and the names from the request. */
import { X509Certificate } from "node:crypto";
import { lookupTable } from "#lib/base/index.ts";
import type { KeyPair } from "./certificate.ts";
import { loadX509, type X509 } from "./load-x509.ts";
import { backdateMs, importSigningKey, privateKeyPem, randomSerial, signingAlgorithm, toPem } from "./x509.ts";

export interface SignOptions {
  /** Kubernetes key usage names, such as `digital signature` and `client auth`. */
  readonly usages: readonly string[];
  readonly nowMs: number;
  readonly validSeconds: number;
  /** The user and groups that were approved. An empty `commonName` means that the subject has none. */
  readonly subject?: Subject;
}

interface Subject {
  readonly commonName: string;
  readonly organizations: readonly string[];
}

/**
 * Returns the certificate as PEM. Rejects if the request is not signed by its own key, or if the certificate's subject
 * would differ from `options.subject`.
 */
export async function signCertificateRequest(
  authority: KeyPair,
  requestPem: string,
  options: SignOptions,
): Promise<string> {
  const x509 = await loadX509();
  const request = new x509.Pkcs10CertificateRequest(requestPem);
  if (!(await request.verify())) throw new Error("the request is not signed by its own key");
  const issuer = new x509.X509Certificate(authority.certificate);
  const names = request.getExtension("2.5.29.17");
  const { keyFlags, extended } = usagesOf(x509, options.usages);
  const notAfterMs = Math.min(options.nowMs + options.validSeconds * 1000, issuer.notAfter.getTime());
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: randomSerial(),
    subject: request.subjectName.toJSON(),
    issuer: issuer.subject,
    notBefore: new Date(options.nowMs - backdateMs),
    notAfter: new Date(notAfterMs),
    signingAlgorithm,
    publicKey: request.publicKey,
    signingKey: await importSigningKey(authority.key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      ...(keyFlags === 0 ? [] : [new x509.KeyUsagesExtension(keyFlags, true)]),
      ...(extended.length === 0 ? [] : [new x509.ExtendedKeyUsageExtension(extended)]),
      await x509.AuthorityKeyIdentifierExtension.create(issuer),
      ...(names ? [names] : []),
    ],
  });
  const pem = toPem(certificate);
  if (options.subject) checkSubject(pem, options.subject);
  return pem;
}

/**
 * Checks that the finished certificate has the approved subject, parsing it as the TLS listener would. The approver,
 * the signer and the listener each parse names with a different library, and could disagree about the same request.
 */
function checkSubject(certificate: string, { commonName, organizations }: Subject): void {
  const { CN = "", O = [] } = new X509Certificate(certificate).toLegacyObject().subject ?? {};
  const sorted = (names: readonly string[]) => JSON.stringify(names.toSorted());
  if (CN !== commonName || sorted([O].flat()) !== sorted(organizations)) {
    throw new Error("the subject is ambiguous; use one common name, and plain text in all names");
  }
}

/** Reports whether a DER request proves possession of its private key. */
export async function hasValidCsrSignature(request: Uint8Array<ArrayBuffer>): Promise<boolean> {
  const x509 = await loadX509();
  try {
    return await new x509.Pkcs10CertificateRequest(request).verify();
  } catch {
    return false;
  }
}

export interface KeyAndCsr {
  /** PEM-encoded PKCS #8. */
  readonly key: string;
  /** DER-encoded. */
  readonly request: Uint8Array;
}

/** Returns a new key, and a request for its certificate. */
export async function createSigningRequest(dnsNames: readonly string[]): Promise<KeyAndCsr> {
  const x509 = await loadX509();
  const names = dnsNames.map((value) => ({ type: "dns" as const, value }));
  return createRequest(signingAlgorithm, [new x509.SubjectAlternativeNameExtension(names)]);
}

const rsa = { name: "RSASSA-PKCS1-v1_5", publicExponent: new Uint8Array([1, 0, 1]), hash: "SHA-256" };
const algorithms = lookupTable<KeyAlgorithm>({
  RSA3072: { ...rsa, modulusLength: 3072 },
  RSA4096: { ...rsa, modulusLength: 4096 },
  ECDSAP256: signingAlgorithm,
  ECDSAP384: { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384" },
  ECDSAP521: { name: "ECDSA", namedCurve: "P-521", hash: "SHA-512" },
  ED25519: { name: "Ed25519" },
});

type KeyAlgorithm = { readonly name: string; readonly [parameter: string]: unknown };

/** Returns a new key of a type such as `ED25519`, `ECDSAP256` or `RSA3072`, and a request without names. */
export function generateKeyAndCsr(keyType: string): Promise<KeyAndCsr> {
  const algorithm = algorithms[keyType];
  return algorithm ? createRequest(algorithm, []) : Promise.reject(new Error(`unknown key type ${keyType}`));
}

async function createRequest(
  algorithm: KeyAlgorithm,
  extensions: InstanceType<X509["Extension"]>[],
): Promise<KeyAndCsr> {
  const x509 = await loadX509();
  const keys = (await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    keys,
    signingAlgorithm: algorithm,
    extensions,
  });
  return { key: await privateKeyPem(keys.privateKey), request: new Uint8Array(request.rawData) };
}

function usagesOf(x509: X509, usages: readonly string[]) {
  const flags = x509.KeyUsageFlags;
  const keyUsages: Readonly<Record<string, number>> = {
    "cert sign": flags.keyCertSign,
    "content commitment": flags.nonRepudiation,
    "crl sign": flags.cRLSign,
    "data encipherment": flags.dataEncipherment,
    "decipher only": flags.decipherOnly,
    "digital signature": flags.digitalSignature,
    "encipher only": flags.encipherOnly,
    "key agreement": flags.keyAgreement,
    "key encipherment": flags.keyEncipherment,
    signing: flags.digitalSignature,
  };
  const extendedUsages: Readonly<Record<string, string>> = {
    any: "2.5.29.37.0",
    "client auth": x509.ExtendedKeyUsage.clientAuth,
    "code signing": x509.ExtendedKeyUsage.codeSigning,
    "email protection": x509.ExtendedKeyUsage.emailProtection,
    "ocsp signing": x509.ExtendedKeyUsage.ocspSigning,
    "s/mime": x509.ExtendedKeyUsage.emailProtection,
    "server auth": x509.ExtendedKeyUsage.serverAuth,
    timestamping: x509.ExtendedKeyUsage.timeStamping,
  };
  return {
    keyFlags: usages.reduce((all, usage) => all | (keyUsages[usage] ?? 0), 0),
    extended: usages.flatMap((usage) => extendedUsages[usage] ?? []),
  };
}
