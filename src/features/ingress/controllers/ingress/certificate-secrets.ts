/** The certificate controller's Secrets: host certificates, the ingress CA and the ACME account. */
import { type Client, ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { formatTime, type KubeObject } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "#control/controllers/public.ts";
import type { RouteCertificate } from "../../api/routing/index.ts";
import {
  certificateAnnotations,
  type CertificatePair,
  type HostCertificateIssuer,
  type IssuedCertificate,
  type RecordedIssuer,
  renewalTimeMs,
} from "./host-certificates.ts";
import type { ExternalAccount } from "../../acme/index.ts";

const { secrets } = resourceReferences;
export const ingressSecretNamespace = "kube-system";
export const caSecretName = "kubun-ingress-ca";
export const accountSecretName = "kubun-acme-account";
/** In the CA's Secret after a credential rotation: the CA's certificate, signed by its predecessor. */
export const crossCertificateKey = "cross.crt";

type Texts = Readonly<Record<string, string>>;

export const certificatePairOf = ({ data = {} }: Pick<Secret, "data">): CertificatePair => ({
  cert: atob(data["tls.crt"] ?? ""),
  key: atob(data["tls.key"] ?? ""),
});

export const tlsSecretDataOf = ({ cert, key }: CertificatePair): Texts => ({ "tls.crt": cert, "tls.key": key });

export const encodeSecretData = (texts: Texts): Texts =>
  Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, btoa(text)]));

/** Reads or creates a Secret in `ingressSecretNamespace`. If two leaders race, both use the first Secret created. */
export async function getOrCreateSecret(client: Client, name: string, make: () => Promise<Texts>): Promise<Secret> {
  const where = { namespace: ingressSecretNamespace, name };
  const found = await undefinedIfNotFound(client.get(secrets, where));
  if (found !== undefined) return found;
  const fresh = { metadata: where, type: "Opaque", data: encodeSecretData(await make()) };
  return (await ignoreAlreadyExists(client.create(secrets, fresh))) ?? client.get(secrets, where);
}

/** Creates the ingress CA, or updates its name constraints. Returns the key, and the certificate for the chain. */
export async function ensureCa(
  client: Client,
  by: HostCertificateIssuer,
  domains: readonly string[],
): Promise<CertificatePair> {
  const secret = await getOrCreateSecret(client, caSecretName, () => by.createCa(domains).then(tlsSecretDataOf));
  const pair = certificatePairOf(secret);
  const cert = await by.constrainCa(pair, domains);
  if (cert !== pair.cert) await client.update(secrets, { ...secret, data: { ...secret.data, "tls.crt": btoa(cert) } });
  const cross = secret.data?.[crossCertificateKey];
  // The cross-certificate has the same subject and key, and takes the CA's place in the chain.
  return { ...pair, cert: cross ? atob(cross) : cert };
}

/** Returns undefined if the user has not created this Secret. Throws if it is incomplete. */
export async function readExternalAccount(client: Client): Promise<ExternalAccount | undefined> {
  const name = "kubun-acme-external-account";
  const secret = await undefinedIfNotFound(client.get(secrets, { namespace: ingressSecretNamespace, name }));
  if (secret === undefined) return undefined;
  const { keyID, hmacKey } = secret.data ?? {};
  if (!keyID || !hmacKey)
    throw new Error(`the Secret ${ingressSecretNamespace}/${name} needs the keys keyID and hmacKey`);
  return { keyId: atob(keyID).trim(), hmacKey: atob(hmacKey).trim() };
}

export interface NewCertificate {
  readonly certificate: RouteCertificate;
  /** The Ingress or Gateway. */
  readonly owner: KubeObject;
  readonly issuer: RecordedIssuer;
  /** The ACME directory URL. */
  readonly server?: string | undefined;
  readonly issued: IssuedCertificate;
  readonly nowMs: number;
}

/** Returns undefined if the Secret was changed concurrently or is managed by a user. */
export async function writeCertificate(client: Client, given: NewCertificate): Promise<Secret | undefined> {
  const { certificate, owner, issuer, server, issued, nowMs } = given;
  const { namespace, secret: name, hosts, isImplicit } = certificate;
  const marks = {
    [certificateAnnotations.issuer]: issuer,
    ...(server && { [certificateAnnotations.server]: server }),
    [certificateAnnotations.hosts]: hosts.join(","),
    [certificateAnnotations.notAfter]: formatTime(issued.notAfterMs),
    [certificateAnnotations.renewAt]: formatTime(renewalTimeMs(issued.notAfterMs, nowMs)),
  };
  const data = encodeSecretData(tlsSecretDataOf(issued));
  const found = await undefinedIfNotFound(client.get(secrets, { namespace, name }));
  if (found === undefined) {
    const { apiVersion = "", kind = "", metadata: of } = owner;
    const ownerReferences = isImplicit ? [{ apiVersion, kind, name: of.name!, uid: of.uid! }] : [];
    const metadata = { namespace, name, annotations: marks, ownerReferences };
    return client.create(secrets, { metadata, type: "kubernetes.io/tls", data });
  }
  if (found.metadata.annotations?.[certificateAnnotations.issuer] === undefined) return undefined;
  const metadata = { ...found.metadata, annotations: { ...found.metadata.annotations, ...marks } };
  return ignoreConflictOrNotFound(client.update(secrets, { ...found, metadata, data }));
}
