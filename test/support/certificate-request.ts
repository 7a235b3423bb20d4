/** CertificateSigningRequests with real keys. */
import "reflect-metadata";
import { Pkcs10CertificateRequestGenerator } from "@peculiar/x509";
import type { Manifest } from "#api/index.ts";
import type { CertificateSigningRequest, KeyUsage } from "#api/types/certificates.v1.ts";

export type Subject = readonly Readonly<Record<string, string[]>>[];

export interface RequestOptions {
  readonly name: string;
  readonly subject: Subject;
  /** Without `kubernetes.io/`. */
  readonly signer: string;
  readonly usages?: readonly KeyUsage[];
}

export async function newCsr(options: RequestOptions): Promise<Manifest<CertificateSigningRequest>> {
  return (await newKeyAndCsr(options)).request;
}

/** `publicKey` is SPKI in PEM, as the API server reads it from a client certificate. */
export async function newKeyAndCsr({ name, subject, signer, usages }: RequestOptions): Promise<{
  readonly request: Manifest<CertificateSigningRequest>;
  readonly publicKey: string;
  /** PEM. */
  readonly privateKey: string;
}> {
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const made = await Pkcs10CertificateRequestGenerator.create({
    name: [...subject],
    keys,
    signingAlgorithm: algorithm,
  });
  const request = {
    metadata: { name },
    spec: {
      request: Buffer.from(made.toString("pem")).toString("base64"),
      signerName: `kubernetes.io/${signer}`,
      usages: [...(usages ?? (["digital signature", "client auth"] as const))],
    },
  };
  const pem = async (format: "spki" | "pkcs8", key: CryptoKey, label: string) => {
    const der = Buffer.from(await crypto.subtle.exportKey(format, key)).toString("base64");
    return `-----BEGIN ${label}-----\n${der.replace(/.{64}/g, "$&\n")}\n-----END ${label}-----\n`;
  };
  return {
    request,
    publicKey: await pem("spki", keys.publicKey, "PUBLIC KEY"),
    privateKey: await pem("pkcs8", keys.privateKey, "PRIVATE KEY"),
  };
}
