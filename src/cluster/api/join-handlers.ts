/**
 * Handlers for joining: the CA certificate, join and renewal requests, and the files for a worker that is promoted to
 * server.
 */
import * as v from "valibot";
import { resourceReferences } from "#api/client/index.ts";
import { type ApiError, badRequest, serverLabel, tooManyRequests, unauthorized } from "#api/index.ts";
import { workerGroup } from "#apiserver/index.ts";
import { isReservedDnsName } from "#cluster/certificates/index.ts";
import {
  acceptWorkerReport,
  isWorkerKeyExposed,
  withApprovedKeys,
  workerRotationReportSchema,
} from "#cluster/credential-rotation/index.ts";
import { findNode, joinResponseFormat, promotionFormat, rejoinAdvice } from "#cluster/membership/index.ts";
import { type CertificateAuthority, fingerprintOf, isPublicKey, proofOfPossession } from "#lib/pki/index.ts";
import {
  checkDuplicateInstance,
  handleStoreFailure,
  JoinRejection,
  type JoinRequest,
  joinRequestSchema,
  joinProofPayload,
  type MembershipResponse,
  membershipRequestSchema,
  type PublicCas,
  readCaRecords,
  readNodeRecord,
  type RenewalResponse,
  renewalRequestSchema,
  renewalProofPayload,
  workerCertificates,
} from "#store/cluster/index.ts";
import { callingNode, type ClusterApiRequest, conflict, findNodeRecord, readJson } from "./cluster-api-request.ts";
import { parseNodeInstance } from "./heartbeat-handler.ts";

export async function serveCaBundle({
  pki,
  request,
  storage,
  families,
  nodeName,
}: ClusterApiRequest): Promise<Response> {
  if (request.url.searchParams.get("format") !== "json") {
    return new Response(pki.ca.trusted, { headers: { "content-type": "application/x-pem-file" } });
  }
  const known = ({ trusted, certificate }: CertificateAuthority) => ({ trusted, signing: fingerprintOf(certificate) });
  const records = await readCaRecords(storage, true);
  return Response.json({
    authorities: { ca: known(pki.ca), "kubelet-client-ca": known(pki.kubeletCa) },
    rotationProofs: records.find(({ name }) => name === "ca")?.rotationProofs ?? [],
    ipFamilies: families,
    server: nodeName,
  } satisfies PublicCas);
}

export async function joinNode(call: ClusterApiRequest): Promise<Response> {
  const request = checkJoinRequest(await readJson(call));
  if (!proofOfPossession.isValid(request.keys.kubelet, joinProofPayload(request), request.proof)) {
    throw badRequest("the request is not signed by the kubelet key; is the other node running the same version?");
  }
  const answer = await call.join.join(request, call.request.connection?.address).catch((error: unknown) => {
    throw error instanceof JoinRejection ? errorOf(error) : error;
  });
  const { name } = request.node;
  const node = await findNode(call.client, name);
  // Workloads rely on this label, so a former server that rejoins as a worker must lose it.
  if (answer.role === "worker" && node?.metadata.labels?.[serverLabel] !== undefined) {
    const patch = { metadata: { labels: { [serverLabel]: null } } };
    await call.client.patch(resourceReferences.nodes, { name }, patch, { type: "merge" });
  }
  const nodePodCidr = node?.spec?.podCIDRs?.join();
  return new Response(joinResponseFormat.pack({ ...answer, ...(nodePodCidr && { nodePodCidr }) }), { status: 201 });
}

export async function handleMembershipRequest(call: ClusterApiRequest): Promise<Response> {
  const body = await readJson(call);
  if (!v.is(membershipRequestSchema, body)) {
    throw badRequest("the body must have the name, the role, the member id and the proofs of a node");
  }
  const { name, role, memberId, proofs, instance, address, failure } = body;
  const membership = await call.join.membership({ name, role, memberId, proofs, failure });
  const { world, storage, member, clusterId } = call;
  if (membership.type !== "unknown" && failure?.clusterId === clusterId && member !== undefined) {
    const { detail, wantsReplacement } = failure;
    const replacement = await handleStoreFailure(
      { world, storage, member },
      { name, memberId, detail, wantsReplacement },
    );
    return Response.json({ ...membership, replacement } satisfies MembershipResponse);
  }

  if (membership.type !== "member" || instance === undefined) return Response.json(membership);
  const claim = await checkDuplicateInstance(call.storage, name, parseNodeInstance({ id: instance, address }));
  return Response.json({ ...membership, claim } satisfies MembershipResponse);
}

/** Issues new certificates for the keys in a worker's record. */
export async function renewCertificates(call: ClusterApiRequest): Promise<Response> {
  const body = await readJson(call);
  if (!v.is(renewalRequestSchema, body)) throw badRequest("name and proof must be strings");
  const { name, proof } = body;
  const stored = await readNodeRecord(call.storage, name);
  const isProven = [stored?.keys, stored?.formerKeys].some(
    (keys) => keys !== undefined && proofOfPossession.isValid(keys.kubelet, renewalProofPayload(name), proof),
  );
  if (!isProven) throw unauthorized(`no node called ${name} has joined with this key; ${rejoinAdvice}`);
  const record = await withApprovedKeys(call.storage, stored!);
  if (record?.keys === undefined) throw conflict(`the administrator has not approved new keys for ${name}`);
  return Response.json({ files: await call.workerFiles({ ...record, keys: record.keys }) } satisfies RenewalResponse);
}

/** Receives a worker's new keys and its progress during a credential rotation. */
export async function reportRotation(call: ClusterApiRequest): Promise<Response> {
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only workers report on a rotation");
  const { success, output: report } = v.safeParse(workerRotationReportSchema, await readJson(call), {
    abortEarly: true,
  });
  if (!success) throw badRequest("the body is not a report on a rotation");
  const record = await findNodeRecord(call, name);
  if (!(await acceptWorkerReport(call.storage, record, { report, nowMs: call.world.clock.now() })))
    throw unauthorized(`the report is not signed by the key of ${name}`);
  return Response.json({});
}

/**
 * Sends the CA keys to a worker that the leader has promoted (promotion-plan.ts). The group in its certificate proves
 * that the caller holds the key in the record, not just the name.
 */
export async function serveServerPkiFiles(call: ClusterApiRequest): Promise<Response> {
  const record = await findNodeRecord(call, callingNode(call) ?? "");
  const { name, role, memberId, isEligible } = record;
  if (!call.request.user.groups.includes(workerGroup(name))) throw conflict(`this is not the worker ${name}`);
  if (role !== "server" || !isEligible) throw conflict(`${name} is a worker and has not been promoted`);
  if (await isWorkerKeyExposed(call.storage, record)) throw conflict(`${name} has not switched to its new keys yet`);
  return new Response(promotionFormat.pack({ memberId, clusterId: call.clusterId, files: call.serverFiles() }));
}

/** Keeps only the known fields, because the sender is not authenticated yet. */
function checkJoinRequest(body: unknown): JoinRequest {
  const { success, output: request } = v.safeParse(joinRequestSchema, body, { abortEarly: true });
  if (!success || !workerCertificates.every((name) => isPublicKey(request.keys[name]))) {
    throw badRequest("the body is not a request to join; is the other node running the same version?");
  }
  if (isReservedDnsName(request.node.name)) {
    throw badRequest(`${request.node.name} is a name of the API server; choose another name with --node-name`);
  }
  return request;
}

function errorOf({ reason, message }: JoinRejection): ApiError {
  switch (reason) {
    case "Unauthorized":
      return unauthorized(message);
    case "Conflict":
      return conflict(message);
    case "BadRequest":
      return badRequest(message);
    case "TooManyRequests":
      return tooManyRequests(message, 10);
  }
}
