/**
 * CertificateSigningRequest controllers: they approve requests from the cluster's kubelets, sign approved requests for
 * the `kubernetes.io/…` signers, and delete old requests.
 *
 * @see k8s.io/kubernetes/pkg/controller/certificates
 */
import { readRequestedCertificate, csrPemOf } from "#api/index.ts";
import type { SubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { CertificateSigningRequest, CertificateSigningRequestCondition } from "#api/types/certificates.v1.ts";
import { resourceReferences, type Client } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import {
  defineController,
  eventPermission,
  watchChanges,
  type CertificateSigner,
  type PolicyRule,
} from "../controller.ts";
import { deleteObject, ignoreConflictOrNotFound } from "../shared/writes.ts";
import {
  isAwaitingSigning,
  clientApprovals,
  csrExpiryMs,
  hasCondition,
  isUserCsr,
  kubeletClientSigner,
  kubeletServingSigner,
  isValidServingCsr,
  csrNodeNameOf,
  builtInSigners,
  recheckAfterMs,
  signingProblem,
  manualApprovalReason,
  csrDurationSecondsOf,
} from "./plan.ts";

const { certificateSigningRequests: resource, nodes: nodeResource } = resourceReferences;
const group = "certificates.k8s.io";

/** As upstream, the three controllers share one identity. */
const identity = "certificate-controller";
const permissions: readonly PolicyRule[] = [
  { apiGroups: [group], resources: ["certificatesigningrequests"], verbs: ["delete", "get", "list", "watch"] },
  {
    apiGroups: [group],
    resources: ["certificatesigningrequests/approval", "certificatesigningrequests/status"],
    verbs: ["update"],
  },
  {
    apiGroups: [group],
    resources: ["signers"],
    verbs: ["approve"],
    resourceNames: [kubeletClientSigner, kubeletServingSigner],
  },
  { apiGroups: [group], resources: ["signers"], verbs: ["sign"], resourceNames: builtInSigners },
  { apiGroups: ["authorization.k8s.io"], resources: ["subjectaccessreviews"], verbs: ["create"] },
  eventPermission,
];

export const certificateApprover = defineController({
  name: "certificatesigningrequest-approving-controller",
  identity,
  for: resource,
  concurrency: 2,
  permissions,
  setUp({ client, informers, recorder, world }, requests) {
    const nodes = informers.informer(nodeResource);

    async function approvalMessage(request: CertificateSigningRequest): Promise<string | undefined> {
      const requested = readRequestedCertificate(request.spec.request);
      if (requested === undefined) return undefined;
      for (const { subresource, message } of clientApprovals(request, requested)) {
        if (!(await mayCreate(client, request, subresource))) continue;
        const known = new Set([csrNodeNameOf(requested)].filter((name) => nodes.get(name) !== undefined));
        const problem = manualApprovalReason(request, requested, { nodes: known, requests: requests.list() });
        if (problem === undefined) return message;
        const next = "to replace the existing node, delete the Node or run kubectl certificate approve";
        recorder.event(request, { type: "Warning", reason: "NotApproved", message: `${problem}; ${next}` });
      }
      const serves = isValidServingCsr(request, requested, nodes.list());
      return serves ? "Auto approving kubelet serving certificate for the addresses of its Node." : undefined;
    }

    // Recheck pending requests when a node changes. The node may have reported its addresses, or it may have been
    // deleted, which frees its name for another node.
    const requestsOf = (name: string, isGone: boolean): readonly string[] =>
      [...requests.list()]
        .filter((request) => !hasCondition(request, "Approved") && !hasCondition(request, "Denied"))
        .filter(({ spec }) => isGone || spec.username === `system:node:${name}`)
        .map(({ metadata }) => metadata.name);
    return {
      watches: [
        watchChanges(nodes, ({ type, object }, enqueue) =>
          requestsOf(object.metadata.name, type === "deleted").forEach(enqueue),
        ),
      ],
      async reconcile(request) {
        if (hasCondition(request, "Approved") || hasCondition(request, "Denied")) return undefined;
        const message = await approvalMessage(request);
        if (message === undefined) {
          // The binding that allows the request may be created after it.
          const isForKubelet = request.spec.signerName === kubeletClientSigner;
          return isForKubelet ? { requeueAfterMs: recheckAfterMs(request, world.clock.now()) } : undefined;
        }
        const condition = { type: "Approved", status: "True", reason: "AutoApproved", message };
        await write(client, withCondition(request, condition), "approval");
        return undefined;
      },
    };
  },
});

async function mayCreate(client: Client, { spec }: CertificateSigningRequest, subresource: string): Promise<boolean> {
  const { username, uid, groups, extra } = spec;
  const resourceAttributes = {
    group,
    resource: "certificatesigningrequests",
    verb: "create",
    subresource,
    version: "*",
  };
  const review = {
    apiVersion: "authorization.k8s.io/v1",
    kind: "SubjectAccessReview",
    metadata: {},
    spec: {
      user: username ?? "",
      groups: groups ?? [],
      resourceAttributes,
      ...(uid ? { uid } : {}),
      ...(extra ? { extra } : {}),
    },
  };
  const response = await client.raw("/apis/authorization.k8s.io/v1/subjectaccessreviews", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(review),
  });
  return ((await response.json()) as SubjectAccessReview).status?.allowed ?? false;
}

export const certificateSigner = defineController({
  name: "certificatesigningrequest-signing-controller",
  identity,
  for: resource,
  concurrency: 2,
  permissions: [],
  setUp: ({ client, options, world }) => ({
    async reconcile(request) {
      const signer = options.certificateSigner;
      if (signer === undefined || !isAwaitingSigning(request)) return;
      const signed = await sign(signer, request, world.clock.now());
      if ("problem" in signed) {
        const failure = { type: "Failed", status: "True", reason: "SignerValidationFailure", message: signed.problem };
        await write(client, withCondition(request, failure), "status");
        return;
      }
      if (isUserCsr(request)) {
        await signer.record?.(signed.certificate, { requester: request.spec.username ?? "", nowMs: world.clock.now() });
      }
      const certificate = new TextEncoder().encode(signed.certificate).toBase64();
      await write(client, { ...request, status: { ...request.status, certificate } }, "status");
    },
  }),
});

async function sign(
  signer: CertificateSigner,
  request: CertificateSigningRequest,
  nowMs: number,
): Promise<{ readonly certificate: string } | { readonly problem: string }> {
  const requested = readRequestedCertificate(request.spec.request);
  if (requested === undefined) return { problem: "failed to parse the certificate request" };
  const problem = signingProblem(request, requested);
  if (problem !== undefined) return { problem };
  try {
    const { signerName, usages = [] } = request.spec;
    const options = { signerName, subject: requested, usages, nowMs, validSeconds: csrDurationSecondsOf(request) };
    return { certificate: await signer.sign(csrPemOf(request.spec.request) ?? "", options) };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}

export const certificateCleaner = defineController({
  name: "certificatesigningrequest-cleaner-controller",
  identity,
  for: resource,
  concurrency: 1,
  permissions: [],
  setUp: ({ client, world }) => ({
    async reconcile(request) {
      const waitMs = csrExpiryMs(request) - world.clock.now();
      if (waitMs > 0) return { requeueAfterMs: waitMs };
      await deleteObject(client, resource, request);
      return undefined;
    },
  }),
});

function withCondition(
  request: CertificateSigningRequest,
  condition: CertificateSigningRequestCondition,
): CertificateSigningRequest {
  return { ...request, status: { ...request.status, conditions: [...(request.status?.conditions ?? []), condition] } };
}

const write = (client: Client, request: CertificateSigningRequest, subresource: string) =>
  ignoreConflictOrNotFound(client.update(resource, request, { subresource }));
