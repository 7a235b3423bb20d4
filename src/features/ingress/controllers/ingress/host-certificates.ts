/** Determines which host certificates are missing or due for renewal. Pure. */
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import { isPrivateIp, isIp, isLoopbackIp } from "#lib/base/index.ts";
import type { AcmeChallenge, ExternalAccount, TxtRecord } from "../../acme/index.ts";
import {
  challengeAnnotation,
  type HostOwners,
  isInDomains,
  privateDomains,
  type RouteCertificate,
  thumbprintAnnotation,
  wildcardOf,
} from "../../api/routing/index.ts";

/** Issues host certificates. It is implemented in `app/`, because it needs keys, randomness and network access. */
export interface HostCertificateIssuer {
  /** Creates the ingress CA in PEM, to be stored in a Secret. */
  createCa(domains: readonly string[]): Promise<CertificatePair>;
  /** Returns the CA's certificate, issued again if its name constraints differ from `domains`. */
  constrainCa(authority: CertificatePair, domains: readonly string[]): Promise<string>;
  /** Without `authority`, the signer is a new CA whose key is discarded. */
  sign(authority: CertificatePair | undefined, hosts: readonly string[]): Promise<IssuedCertificate>;
  /** Returns why the certificate is invalid for these hosts, or undefined if it is valid. */
  problemOf(pair: CertificatePair, hosts: readonly string[]): string | undefined;
  /** Returns why the CA bundle or its revocation list (both PEM) is invalid, or undefined if both are valid. */
  problemOfCa(pem: { readonly ca: string; readonly crl: string | undefined }): string | undefined;
  /** Returns why this server cannot use DNS-01 for the host and namespace, or undefined if it can. */
  dnsBlockerOf(host: string, namespace: string): string | undefined;
  /** Creates DNS-01 records and waits for them to propagate. Disposing the result deletes the records. */
  readonly publish: (records: readonly TxtRecord[]) => Promise<AsyncDisposable>;
  /** Returns a new serialized ACME account key. */
  createAccount(): Promise<string>;
  /** Returns the account key's thumbprint, which nodes need to answer challenges. It is not secret. */
  thumbprint(account: string): Promise<string>;
  /** Returns true if the node would pass validation now. Never rejects, and takes at most two seconds. */
  isAnswered(node: ChallengeNode, probe: ChallengeRequest): Promise<boolean>;
  /** Rejects with the ACME server's error. */
  order(
    acme: AcmeSettings,
    account: string,
    hosts: readonly string[],
    challenge: AcmeChallenge,
  ): Promise<IssuedCertificate>;
}

export interface ChallengeNode {
  readonly name: string;
  readonly address: string;
}

/** A challenge request as the ACME server will send it, and the thumbprint that the response must contain. */
export interface ChallengeRequest {
  readonly type: Exclude<AcmeChallenge["type"], "dns-01">;
  readonly host: string;
  readonly token: string;
  readonly thumbprint: string;
}

/** Both are in PEM. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

export interface IssuedCertificate extends CertificatePair {
  readonly notAfterMs: number;
}

export interface AcmeSettings {
  readonly email: string;
  /** The ACME directory URL. */
  readonly server: string;
  /** Whether the administrator has said that the server signs for private names. */
  readonly signsPrivateNames?: boolean;
  readonly externalAccount?: ExternalAccount | undefined;
  /** The thumbprint that is currently published to the nodes. */
  readonly thumbprint?: string | undefined;
}

export const letsEncryptDirectoryUrl = "https://acme-v02.api.letsencrypt.org/directory";
export const certificateAnnotations = {
  /** Setting this annotation on the IngressClass `kubun` enables ACME. */
  email: "kubun.dev/acme-email",
  server: "kubun.dev/acme-server",
  privateNames: "kubun.dev/acme-private-names",
  thumbprint: thumbprintAnnotation,
  challenge: challengeAnnotation,
  /** Marks the Secrets that this controller manages. */
  issuer: "kubun.dev/issuer",
  hosts: "kubun.dev/hosts",
  notAfter: "kubun.dev/not-after",
  renewAt: "kubun.dev/renew-at",
  /** The ID of the last credential rotation that has handled this Secret. */
  rotation: "kubun.dev/credential-rotation",
  /** The certificate with the stolen key, until it is revoked. */
  replacedCertificate: "kubun.dev/replaced-certificate",
} as const;

export type Issuer = "cluster" | "acme";

/** The value of the issuer annotation. The cluster issues `untrusted` certificates for hosts that its CA cannot sign. */
export type RecordedIssuer = Issuer | "untrusted";

export const clusterIssuerOf = ({ hosts }: RouteCertificate, caDomains: readonly string[]): RecordedIssuer =>
  hosts.every((host) => isInDomains(host, caDomains)) ? "cluster" : "untrusted";

/** Returns undefined if ACME is disabled. */
export function acmeSettings({ annotations: given = {} }: ObjectMeta): AcmeSettings | undefined {
  const email = given[certificateAnnotations.email];
  return email === undefined
    ? undefined
    : {
        email,
        server: given[certificateAnnotations.server] ?? letsEncryptDirectoryUrl,
        signsPrivateNames: given[certificateAnnotations.privateNames] === "true",
        thumbprint: given[certificateAnnotations.thumbprint],
      };
}

export interface HostCertificateInput {
  readonly certificates: readonly RouteCertificate[];
  /** Returns the metadata of the Secret `namespace/name`. */
  readonly secret: (key: string) => ObjectMeta | undefined;
  readonly owners: HostOwners;
  /** The directory URL, if ACME is enabled. */
  readonly acmeServer: string | undefined;
  readonly signsPrivateNames?: boolean | undefined;
  readonly caDomains: readonly string[];
  readonly dnsBlockerOf: HostCertificateIssuer["dnsBlockerOf"];
  /** Returns the metadata of the Ingress or Gateway. */
  readonly owner: (certificate: RouteCertificate) => ObjectMeta | undefined;
  readonly nowMs: number;
}

export interface RequiredCertificate {
  readonly certificate: RouteCertificate;
  readonly issuer: Issuer;
  /** If set, the certificate must not be issued, and this reason is reported to its owner. */
  readonly blocker?: string | undefined;
}

const dayMs = 86_400_000;
const renewBeforeMs = 30 * dayMs;
/**
 * How long to wait for a user-specified Secret, which is usually applied with the Ingress or created by another tool.
 */
const graceMs = 30_000;
/** Annotation prefixes that show that another tool manages the Ingress's certificates. */
const otherTools = ["cert-manager.io/", "kubernetes.io/tls-acme", "acme.cert-manager.io/"] as const;

/**
 * Renews 30 days before expiry, or for short-lived certificates after two thirds of the lifetime, as Let's Encrypt
 * recommends.
 */
export const renewalTimeMs = (notAfterMs: number, nowMs: number): number =>
  notAfterMs - Math.min(renewBeforeMs, (notAfterMs - nowMs) / 3);

export const isWildcard = (host: string): boolean => host.startsWith("*");

/** Returns the challenge types that retries rotate through. Only DNS-01 can validate a wildcard. */
export function challengesFor({
  hasZones,
  hasWildcard,
}: Readonly<Record<"hasZones" | "hasWildcard", boolean>>): readonly AcmeChallenge["type"][] {
  if (hasWildcard) return ["dns-01"];
  return hasZones ? ["dns-01", "http-01", "dns-01", "tls-alpn-01"] : ["http-01", "tls-alpn-01"];
}

/**
 * `input.certificates` excludes the Secrets that Gateway listeners reference. The Gateway API requires that such a
 * Secret be reported as missing, so it must not be created automatically.
 */
export function requiredCertificates(input: HostCertificateInput): readonly RequiredCertificate[] {
  const { certificates, acmeServer, owners, dnsBlockerOf } = input;
  const named = Map.groupBy(
    certificates
      .filter(({ isImplicit }) => !isImplicit)
      .flatMap(({ hosts, ownerNamespace }) => hosts.map((host) => ({ host, ownerNamespace }))),
    ({ host }) => host,
  );
  const isCovered = (host: string): boolean =>
    [host, wildcardOf(host)].some((name) =>
      named.get(name)?.some(({ ownerNamespace }) => owners.mayServe(host, ownerNamespace)),
    );
  const seen = new Set<string>();
  return certificates.flatMap((certificate): readonly RequiredCertificate[] => {
    const { hosts, isImplicit, isOfGateway, namespace, ownerNamespace, secret } = certificate;
    const key = `${namespace}/${secret}`;
    if (seen.has(key) || hosts.includes("") || (isImplicit && !isOfGateway && hosts.every(isCovered))) return [];
    seen.add(key);
    const wildcards = hosts.filter(isWildcard);
    const unsignable = hosts.filter((host) => !mayOrder(host, input.secret(key), input));
    const hasAcme = acmeServer !== undefined && unsignable.length < hosts.length;
    const issuer: Issuer = hasAcme ? "acme" : "cluster";
    if (!isNeeded(certificate, hasAcme ? issuer : clusterIssuerOf(certificate, input.caDomains), input)) return [];
    // If the Secret does not exist yet, the ingress CA issues the first certificate.
    const isOrdered = hasAcme && input.secret(key) !== undefined;
    const blockers = isOrdered
      ? (wildcards.length > 0 ? hosts : []).map((host) => dnsBlockerOf(host, ownerNamespace))
      : wildcards.map((host) => wildcardBlockerOf(host, ownerNamespace, input));
    const mixed =
      isOrdered && unsignable[0] && `no public CA signs for ${unsignable[0]}; give it its own entry under tls`;
    return [{ certificate, issuer, blocker: mixed || blockers.find(Boolean) }];
  });
}

/** A private name goes only to a server that is known to sign it. */
function mayOrder(host: string, secret: ObjectMeta | undefined, input: HostCertificateInput): boolean {
  const { acmeServer = "", signsPrivateNames } = input;
  if (!isInDomains(host, privateDomains)) return true;
  const name = URL.parse(acmeServer)?.hostname.replaceAll(/[[\]]/g, "") ?? "";
  if (isInDomains(name, ["letsencrypt.org"])) return false;
  const { issuer, hosts, server } = certificateAnnotations;
  const made = secret?.annotations ?? {};
  if (made[issuer] === "acme" && made[hosts]?.split(",").includes(host) && (made[server] ?? acmeServer) === acmeServer)
    return true;
  if (isInDomains(host, ["localhost"])) return false;
  const isPrivateServer = isIp(name) ? isLoopbackIp(name) || isPrivateIp(name) : isInDomains(name, privateDomains);
  return signsPrivateNames === true || (isPrivateServer && isInDomains(host, ["test"]));
}

/** If a wildcard certificate would cover other namespaces' hosts, issuing it requires an administrator's consent. */
function wildcardBlockerOf(
  host: string,
  namespace: string,
  { owners, acmeServer, dnsBlockerOf }: HostCertificateInput,
): string | undefined {
  const rival = owners.rivalOf(host, namespace) ?? owners.rivalBelow(host, namespace);
  if (rival === undefined || (acmeServer !== undefined && dnsBlockerOf(host, namespace) === undefined))
    return undefined;
  return `it would be valid for ${rival.host} in the namespace ${rival.namespace}; an administrator can allow this with a HostClaim for ${host}`;
}

function isNeeded(certificate: RouteCertificate, issuer: RecordedIssuer, input: HostCertificateInput): boolean {
  const { hosts, isImplicit, namespace, secret } = certificate;
  const { nowMs } = input;
  const metadata = input.secret(`${namespace}/${secret}`);
  if (metadata === undefined) {
    const owner = input.owner(certificate);
    if (owner === undefined) return false;
    if (isImplicit) return true;
    const marks = Object.keys(owner.annotations ?? {});
    if (marks.some((mark) => otherTools.some((program) => mark.startsWith(program)))) return false;
    return Date.parse(owner.creationTimestamp ?? "") + graceMs <= nowMs;
  }
  const made = metadata.annotations ?? {};
  if (made[certificateAnnotations.issuer] === undefined) return false;
  const isComplete = new Set(hosts).isSubsetOf(new Set(made[certificateAnnotations.hosts]?.split(",")));
  const renewAtMs =
    Date.parse(made[certificateAnnotations.renewAt] ?? "") ||
    Date.parse(made[certificateAnnotations.notAfter] ?? "") - renewBeforeMs;
  const server = made[certificateAnnotations.server] ?? input.acmeServer;
  if (issuer === "acme" && server !== input.acmeServer) return true;
  return !isComplete || made[certificateAnnotations.issuer] !== issuer || !(renewAtMs > nowMs);
}

/**
 * Retry delays after failed orders. Retries rotate through the challenge types, and early attempts often fail because
 * the DNS entry is too new. Let's Encrypt allows five failures per host and hour.
 */
const failureMs = [0, 120_000, 480_000, 1_800_000, 3_600_000] as const;
/** After two days of failures, the delay is a day, because Let's Encrypt pauses a name after 1,152 of them in a row. */
const patience = { failures: 50, thenMs: 24 * 3_600_000 } as const;

/** @param failures the consecutive failures before the last one */
export const acmeRetryMs = (failures: number): number =>
  failureMs[failures] ?? (failures < patience.failures ? failureMs[4] : patience.thenMs);

/** Let's Encrypt refuses a name that a wildcard of the same order covers (`wildcardOverlap` in Boulder's ra/ra.go). */
export const orderedHostsOf = (hosts: readonly string[]): readonly string[] =>
  hosts.filter((host) => isWildcard(host) || !hosts.includes(wildcardOf(host)));
