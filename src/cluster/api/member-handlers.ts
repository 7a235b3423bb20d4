/** Handlers that list the cluster's nodes, change their Raft role, and remove them. */
import { badRequest, isNodeReady } from "#api/index.ts";
import { kubeletKeysStoreKey } from "#apiserver/index.ts";
import { readRotationNotice } from "#cluster/credential-rotation/index.ts";
import { findNode } from "#cluster/membership/index.ts";
import { isUpgradeInProgress, readMembersWithDowntime, readUpgrade } from "#cluster/upgrade/index.ts";
import {
  encodeRecord,
  type RemovedMember,
  removedMemberKey,
  identityPublicKeys,
  nodeRecordKey,
  type NodeRecord,
  onlyServerMessage,
  parseNodeFormatsQuery,
  readClusterFormat,
  readNodeRecord,
  readNodeRecords,
  recordNodeFormats,
  putRemovedServerOp,
  RoleChangeError,
  serverAddresses,
  type ServerList,
} from "#store/cluster/index.ts";
import {
  callingNode,
  type ClusterApiRequest,
  conflict,
  findNodeRecord,
  readJson,
  timeout,
} from "./cluster-api-request.ts";

/** Workers poll this to keep their server list up to date, and to report their formats. */
export async function listServers(call: ClusterApiRequest): Promise<Response> {
  const records = await readNodeRecords(call.storage, true);
  const caller = records.find(({ name }) => name === callingNode(call));
  if (caller?.role === "worker") {
    // The worker needs the list even if there is no quorum for the write, and reports again in its next poll.
    recordNodeFormats(call.storage, caller, parseNodeFormatsQuery(call.request.url.searchParams)).catch(
      (error: unknown) => call.world.log.debug("failed to record a node's formats", { node: caller.name, error }),
    );
  }
  return Response.json({
    servers: serverAddresses(records, caller),
    role: caller?.role ?? "worker",
    clusterId: call.clusterId,
    isUpgrading: isUpgradeInProgress((await readUpgrade(call.storage, true)).upgrade),
    clusterFormat: (await readClusterFormat(call.storage, true)).format,
    ...(await readRotationNotice(call.storage)),
  } satisfies ServerList);
}

export async function listMembers({ storage, member }: ClusterApiRequest): Promise<Response> {
  return Response.json(await readMembersWithDowntime(storage, member));
}

/** Responds with all members once the server has its new role. */
export async function changeMember(call: ClusterApiRequest, name: string): Promise<Response> {
  const record = await findMember(call, name);
  const { requestedRole } = await readJson(call);
  if (requestedRole !== "voter" && requestedRole !== "learner") throw badRequest('wants must be "voter" or "learner"');
  if (record.role !== "server") throw badRequest(`${name} is a worker; it holds no replica that could vote`);
  if (call.roles === undefined) throw badRequest("this cluster uses an external etcd, so its servers do not vote");
  await call.roles.assign(record, requestedRole).catch(throwAsApiError);
  return listMembers(call);
}

/** Responds once the node is no longer a member. Can be repeated until its Node is deleted. */
export async function removeMember(call: ClusterApiRequest, name: string): Promise<Response> {
  const isFormerMember = async (serializable: boolean): Promise<boolean> =>
    (await call.storage.range({ key: removedMemberKey(name), serializable })).kvs.length > 0;
  // Ask the local replica first, so that a missing quorum gets the better error of `checkMemberRemoval`.
  if ((await isFormerMember(true)) && (await isFormerMember(false))) return Response.json({ name });
  const record = await findMember(call, name);
  await checkMemberRemoval(call, record);
  // A removed server exits, so it could not confirm its own removal.
  if (name === call.nodeName)
    throw conflict(`${name} is not lost, since it serves this request; run "agent leave" on it`);
  await removeNodeRecord(call, record);
  return Response.json(record);
}

/** Reads a Raft member's record even without a quorum. It may be stale, but `RoleChanger` reads it again. */
export async function findMember(call: ClusterApiRequest, name: string): Promise<NodeRecord> {
  const local = await readNodeRecord(call.storage, name, { serializable: true });
  return local?.memberId ? local : findNodeRecord(call, name);
}

/** Throws Conflict if the cluster cannot do without this node now. */
export async function checkMemberRemoval(
  { roles, storage, client }: ClusterApiRequest,
  record: NodeRecord,
): Promise<void> {
  if (record.role !== "server") return;
  if (roles) return roles.check(record, "learner").catch(throwAsApiError);
  const others = (await readNodeRecords(storage)).filter(({ role, name }) => role === "server" && name !== record.name);
  if (others.length === 0) throw conflict(onlyServerMessage(record.name));
  // A server without a kubelet has no Node.
  const nodes = await Promise.all(others.map(({ name }) => findNode(client, name)));
  if (nodes.every((node) => node !== undefined && !isNodeReady(node)))
    throw conflict(`${record.name} is the only server that is ready; start ${others[0]!.name} first`);
}

/** Hands the node's vote to another server, if it has one. */
export async function transferVoterRole({ roles }: ClusterApiRequest, record: NodeRecord): Promise<void> {
  if (record.role === "server") await roles?.assign(record, "learner").catch(throwAsApiError);
}

/**
 * Deletes the node's record, and removes a server from Raft. Also deletes the public keys that the node registered
 * through CertificateSigningRequests. Those keys are consulted only for nodes without a record, so they would otherwise
 * become valid once the record is gone.
 */
export async function removeNodeRecord(
  { roles, storage, client }: ClusterApiRequest,
  record: NodeRecord,
  { willWipe = false } = {},
): Promise<void> {
  const { name } = record;
  const former: RemovedMember = { keys: identityPublicKeys(record) };
  // A former member's keys are kept only until its Node is deleted.
  const hasNode = (await findNode(client, name)) !== undefined;
  const keyChanges = [
    { type: "delete", key: kubeletKeysStoreKey(name) } as const,
    ...(record.role === "server" && !willWipe ? [putRemovedServerOp(name)] : []),
    ...(hasNode ? [{ type: "put", key: removedMemberKey(name), value: encodeRecord(former) } as const] : []),
  ];
  if (roles && record.role === "server") return roles.remove(record, keyChanges).catch(throwAsApiError);
  await storage.txn({
    compare: [],
    success: [{ type: "delete", key: nodeRecordKey(name) }, ...keyChanges],
    failure: [],
  });
}

function throwAsApiError(error: unknown): never {
  if (!(error instanceof RoleChangeError)) throw error;
  throw error.type === "Refused" ? conflict(error.message) : timeout(error.message);
}
