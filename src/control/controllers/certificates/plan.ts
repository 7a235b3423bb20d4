/** Decides which certificate requests are auto-approved, signed and deleted. Pure. */
import { parseTime, readRequestedCertificate, type RequestedCertificate } from "#api/index.ts";
import type { CertificateSigningRequest } from "#api/types/certificates.v1.ts";
import type { Node } from "#api/types/core.v1.ts";

export const kubeletClientSigner = "kubernetes.io/kube-apiserver-client-kubelet";
export const kubeletServingSigner = "kubernetes.io/kubelet-serving";
const clientSigner = "kubernetes.io/kube-apiserver-client";
const legacySigner = "kubernetes.io/legacy-unknown";
export const builtInSigners: readonly string[] = [
  clientSigner,
  kubeletClientSigner,
  kubeletServingSigner,
  legacySigner,
];

const nodesGroup = "system:nodes";
const nodePrefix = "system:node:";

/** Returns the reason that the signer rejects the request, or undefined if the request is acceptable. */
export function signingProblem(
  request: CertificateSigningRequest,
  requested: RequestedCertificate,
): string | undefined {
  const usages = request.spec.usages ?? [];
  switch (request.spec.signerName) {
    case clientSigner:
      return usagesProblem(usages, { needed: "client auth", allowed: [...keyUsages, "client auth"] });
    case kubeletClientSigner:
      return nodeSubjectProblem(requested) ?? kubeletClientProblem(requested, usages);
    case kubeletServingSigner:
      return nodeSubjectProblem(requested) ?? kubeletServingProblem(request, requested, usages);
    default:
      return undefined;
  }
}

export const isUserCsr = ({ spec }: CertificateSigningRequest): boolean =>
  [clientSigner, legacySigner].includes(spec.signerName);

const keyUsages = ["digital signature", "key encipherment"];

function usagesProblem(
  usages: readonly string[],
  { needed, allowed }: { readonly needed: string; readonly allowed: readonly string[] },
): string | undefined {
  if (!usages.includes(needed)) return `usages did not contain ${JSON.stringify(needed)}`;
  const wrong = usages.filter((each) => !allowed.includes(each));
  return wrong.length === 0
    ? undefined
    : `usages may not contain ${wrong.map((each) => JSON.stringify(each)).join(", ")}`;
}

function nodeSubjectProblem({ organizations, commonName }: RequestedCertificate): string | undefined {
  if (organizations.length !== 1 || organizations[0] !== nodesGroup) {
    return `subject organization is not ${nodesGroup}`;
  }
  return commonName.startsWith(nodePrefix) ? undefined : `subject common name does not begin with ${nodePrefix}`;
}

function kubeletClientProblem(requested: RequestedCertificate, usages: readonly string[]): string | undefined {
  if (requested.dnsNames.length > 0) return "DNS subjectAltNames are not allowed";
  if (requested.ipAddresses.length > 0) return "IP subjectAltNames are not allowed";
  if (requested.hasOtherNames) return "Email and URI subjectAltNames are not allowed";
  return (
    usagesProblem(usages, { needed: "client auth", allowed: [...keyUsages, "client auth"] }) ?? signatureProblem(usages)
  );
}

function kubeletServingProblem(
  { spec }: CertificateSigningRequest,
  requested: RequestedCertificate,
  usages: readonly string[],
): string | undefined {
  if (spec.username !== requested.commonName) return "subject common name does not match the requesting node";
  if (requested.dnsNames.length + requested.ipAddresses.length === 0) return "DNS or IP subjectAltName is required";
  if (requested.hasOtherNames) return "Email and URI subjectAltNames are not allowed";
  return (
    usagesProblem(usages, { needed: "server auth", allowed: [...keyUsages, "server auth"] }) ?? signatureProblem(usages)
  );
}

const signatureProblem = (usages: readonly string[]): string | undefined =>
  usages.includes("digital signature") ? undefined : 'usages did not contain "digital signature"';

/**
 * One way to auto-approve a request: the subresource that the requester must be allowed to create, and the approval
 * message.
 */
export interface ClientApproval {
  readonly subresource: "selfnodeclient" | "nodeclient";
  readonly message: string;
}

/**
 * Returns the possible approvals for a kubelet client certificate. The requester is either the node itself (renewal) or
 * a user with permission to add nodes (join).
 */
export function clientApprovals(
  request: CertificateSigningRequest,
  requested: RequestedCertificate,
): readonly ClientApproval[] {
  if (request.spec.signerName !== kubeletClientSigner || signingProblem(request, requested) !== undefined) return [];
  const byOthers: ClientApproval = {
    subresource: "nodeclient",
    message: "Auto approving kubelet client certificate after SubjectAccessReview.",
  };
  if (request.spec.username !== requested.commonName) return [byOthers];
  const forItself: ClientApproval = {
    subresource: "selfnodeclient",
    message: "Auto approving self kubelet client certificate after SubjectAccessReview.",
  };
  return [forItself, byOthers];
}

/**
 * Returns the reason that a node certificate request needs manual approval, if any. Permission to add nodes must not
 * let a user impersonate an existing node.
 */
export function manualApprovalReason(
  request: CertificateSigningRequest,
  requested: RequestedCertificate,
  of: { readonly nodes: ReadonlySet<string>; readonly requests: Iterable<CertificateSigningRequest> },
): string | undefined {
  const name = csrNodeNameOf(requested);
  if (request.spec.username === requested.commonName) return undefined;
  if (of.nodes.has(name)) return `a Node named ${name} already exists`;
  for (const other of of.requests) {
    if (!hasCondition(other, "Approved") || other.spec.signerName !== kubeletClientSigner) continue;
    const theirs = readRequestedCertificate(other.spec.request);
    const isSameNode = theirs?.commonName === requested.commonName && theirs.publicKey !== requested.publicKey;
    if (isSameNode) return `another key was approved for ${name} with ${other.metadata.name}`;
  }
  return undefined;
}

/**
 * Reports whether a serving certificate covers only the names and addresses in the requester's Node object. Nodes
 * report their own addresses and could claim another node's, so a name or address that another node also lists is
 * rejected.
 */
export function isValidServingCsr(
  request: CertificateSigningRequest,
  requested: RequestedCertificate,
  nodes: Iterable<Node>,
): boolean {
  if (request.spec.signerName !== kubeletServingSigner || signingProblem(request, requested) !== undefined)
    return false;
  const own = new Set<string>();
  const others = new Set<string>();
  for (const { metadata, status } of nodes) {
    const names = requested.commonName === nodePrefix + metadata.name ? own : others;
    names.add(metadata.name);
    for (const { address } of status?.addresses ?? []) names.add(address);
  }
  const isOwn = (name: string): boolean => own.has(name) && !others.has(name);
  return requested.ipAddresses.every(isOwn) && requested.dnsNames.every(isOwn);
}

export const csrNodeNameOf = ({ commonName }: RequestedCertificate): string =>
  commonName.startsWith(nodePrefix) ? commonName.slice(nodePrefix.length) : "";

export function hasCondition({ status }: CertificateSigningRequest, type: "Approved" | "Denied" | "Failed"): boolean {
  return (status?.conditions ?? []).some((each) => each.type === type);
}

/**
 * Reports whether the request is approved for one of our signers and has not been signed, denied or marked as failed.
 */
export function isAwaitingSigning(request: CertificateSigningRequest): boolean {
  if (!builtInSigners.includes(request.spec.signerName) || request.status?.certificate) return false;
  return hasCondition(request, "Approved") && !hasCondition(request, "Denied") && !hasCondition(request, "Failed");
}

const validSecondsMin = 600;
const validSecondsMax = 365 * 24 * 3600;

export function csrDurationSecondsOf({ spec }: CertificateSigningRequest): number {
  return Math.min(Math.max(spec.expirationSeconds ?? validSecondsMax, validSecondsMin), validSecondsMax);
}

const recheckMsMin = 500;
const recheckMsMax = 300_000;

/** Returns the delay before the requester's permissions are checked again. It doubles with each check. */
export function recheckAfterMs({ metadata }: CertificateSigningRequest, nowMs: number): number {
  return Math.min(Math.max(nowMs - (parseTime(metadata.creationTimestamp) ?? 0), recheckMsMin), recheckMsMax);
}

const hourMs = 3_600_000;
const pendingMs = 24 * hourMs;

/** Returns the time at which the request can be deleted. */
export function csrExpiryMs({ metadata, status }: CertificateSigningRequest): number {
  const deadlines = (status?.conditions ?? []).flatMap(({ type, lastUpdateTime, lastTransitionTime }) => {
    if (!["Approved", "Denied", "Failed"].includes(type)) return [];
    const awaitsSigner = type === "Approved" && !status?.certificate;
    return (parseTime(lastUpdateTime ?? lastTransitionTime) ?? 0) + (awaitsSigner ? pendingMs : hourMs);
  });
  if (deadlines.length > 0) return Math.min(...deadlines);
  return (parseTime(metadata.creationTimestamp) ?? 0) + pendingMs;
}
