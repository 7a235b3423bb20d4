/** Handlers for the steps in which a node leaves the cluster. See `Departure` in cluster/membership. */
import * as v from "valibot";
import { listIfServed, resourceReferences } from "#api/client/index.ts";
import { badRequest, clusterImages, snapshotResources, type VolumeMove, volumeMoves } from "#api/index.ts";
import { retainTaints } from "#apiserver/index.ts";
import {
  cordon,
  deleteNodeAndPods,
  evictPods,
  findMovableVolumes,
  findNode,
  type LeaveInput,
  type LeavePlan,
  type LeaveStep,
  leaveStepSchema,
  planLeave,
  startVolumeMove,
} from "#cluster/membership/index.ts";
import { isUpgradeInProgress, readUpgrade } from "#cluster/upgrade/index.ts";
import { type NodeRecord, readNodeRecords } from "#store/cluster/index.ts";
import { callerClient, callingNode, type ClusterApiRequest, conflict, readJson } from "./cluster-api-request.ts";
import { checkMemberRemoval, findMember, removeNodeRecord, transferVoterRole } from "./member-handlers.ts";

const steps: Readonly<Record<LeaveStep, (call: ClusterApiRequest, node: NodeRecord) => Promise<unknown>>> = {
  plan,
  startMoves,
  readMoves: async ({ client }, { name }) =>
    (await client.list(volumeMoves)).items.filter(({ spec }) => spec.sourceNodeName === name),
  evict: (call, { name }) => evictPods(callerClient(call), name),
  resign: transferVoterRole,
  forget,
  forgetAndWipe: (call, node) => forget(call, node, { willWipe: true }),
};

/** A node calls this for itself. */
export async function handleNodeLeave(call: ClusterApiRequest): Promise<Response> {
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only nodes can leave; to remove another node, use agent member remove");
  const { step } = await readJson(call);
  if (!v.is(leaveStepSchema, step)) throw badRequest(`step must be one of ${leaveStepSchema.options.join(", ")}`);
  return Response.json((await steps[step](call, await findMember(call, name))) ?? {});
}

async function plan(call: ClusterApiRequest, node: NodeRecord): Promise<LeavePlan> {
  const { client, storage } = call;
  const nodeName = node.name;
  await checkMemberRemoval(call, node);
  // The server may have the only copy of the new binary.
  if (node.role === "server" && isUpgradeInProgress((await readUpgrade(storage)).upgrade))
    throw conflict('an upgrade is in progress; wait for it, or run "agent upgrade --abort"');
  const input: LeaveInput = {
    nodeName,
    records: await readNodeRecords(storage),
    nodes: (await client.list(resourceReferences.nodes)).items,
    pods: (await client.list(resourceReferences.pods, { fieldSelector: `spec.nodeName=${nodeName}` })).items,
    volumes: (await client.list(resourceReferences.persistentVolumes)).items,
    movableVolumes: await findMovableVolumes(client, nodeName),
    snapshots: await listIfServed(client, snapshotResources.contents),
    images: await listIfServed(client, clusterImages),
  };
  const planned = planLeave(input);
  return { ...planned, blockers: [...planned.blockers, ...(await call.findLeaveBlockers(client, input))] };
}

/**
 * Cordons the node first, so that it gets no new volumes. The volume moves are forced, which deletes even pods that
 * have no controller. Those pods would be lost with the node anyway.
 */
async function startMoves(
  call: ClusterApiRequest,
  { name: sourceNodeName }: NodeRecord,
): Promise<readonly VolumeMove[]> {
  const { client } = call;
  await cordon(callerClient(call), sourceNodeName);
  const volumes = await findMovableVolumes(client, sourceNodeName);
  return Promise.all(
    volumes.map(({ metadata }) => startVolumeMove(client, { volumeName: metadata.name, sourceNodeName, force: true })),
  );
}

/** The record goes last, because the node cannot repeat this request without it. */
async function forget(call: ClusterApiRequest, node: NodeRecord, { willWipe = false } = {}): Promise<void> {
  await checkMemberRemoval(call, node);
  const object = await findNode(call.client, node.name);
  if (object !== undefined && node.role === "worker") await retainTaints(call.storage, object);
  await deleteNodeAndPods(call.client, node.name);
  await removeNodeRecord(call, node, { willWipe });
}
