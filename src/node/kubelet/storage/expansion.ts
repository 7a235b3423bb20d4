/**
 * Performs the node side of volume expansion, and reports it in the claim's status (KEP-1790):
 *
 * ```
 * NodeResizePending ──► NodeResizeInProgress ──► new capacity
 *                                └──► NodeResizeInfeasible, until the user changes the request
 * ```
 *
 * @see k8s.io/kubernetes/pkg/volume/util/operationexecutor
 */
import { findCondition, formatTime, semanticallyEqual, setCondition, storageBytes } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { PersistentVolumeClaim, PersistentVolumeClaimStatus } from "#api/types/core.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { InfeasibleError, type ReadyVolume } from "./volume-plugin.ts";

const { persistentVolumeClaims, persistentVolumes } = resourceReferences;

const resizeConditions = ["Resizing", "FileSystemResizePending", "ControllerResizeError", "NodeResizeError"];

/** A resizer without KEP-1790 sets only a condition, and would never reset a state that the node has written. */
const isFromOlderResizer = ({ status }: PersistentVolumeClaim): boolean =>
  !status?.allocatedResourceStatuses?.["storage"] &&
  findCondition(status?.conditions, "FileSystemResizePending")?.status === "True";

const isPending = (claim: PersistentVolumeClaim): boolean =>
  isFromOlderResizer(claim) ||
  ["NodeResizePending", "NodeResizeInProgress"].includes(claim.status?.allocatedResourceStatuses?.["storage"] ?? "");

/**
 * The first node to expand a shared volume marks the claim's expansion as complete. Other nodes expand when they see
 * the claim's new capacity.
 */
export function needsExpansion(claim: PersistentVolumeClaim, knownBytes: number): boolean {
  if (isPending(claim)) return true;
  if (claim.metadata.annotations?.["volume.kubernetes.io/node-expansion-not-required"] !== undefined) return false;
  return claim.spec.accessModes!.includes("ReadWriteMany") && storageBytes(claim.status?.capacity) > knownBytes;
}

export interface NodeExpansionOptions {
  readonly world: World;
  readonly client: Client;
  readonly claim: PersistentVolumeClaim;
  readonly knownBytes: number;
  readonly expand: NonNullable<ReadyVolume["expand"]>;
}

/** Returns the new size, or undefined if the claim no longer needs expansion. */
export async function expandOnNode({
  world,
  client,
  knownBytes,
  expand,
  ...of
}: NodeExpansionOptions): Promise<number | undefined> {
  const { name = "", namespace } = of.claim.metadata;
  // Re-read the claim, because the watch may lag behind this node's own writes.
  let claim = await client.get(persistentVolumeClaims, { name, namespace });
  if (!needsExpansion(claim, knownBytes)) return undefined;
  const volume = await client.get(persistentVolumes, { name: claim.spec.volumeName! });
  const isFirst = isPending(claim);
  const report = async (change: Partial<Record<keyof PersistentVolumeClaimStatus, unknown>>) => {
    const status = { ...claim.status, ...change } as PersistentVolumeClaimStatus;
    if (!isFirst || semanticallyEqual(status, claim.status)) return;
    claim = await client.update(persistentVolumeClaims, { ...claim, status }, { subresource: "status" });
  };
  if (!isFromOlderResizer(claim)) await report({ allocatedResourceStatuses: { storage: "NodeResizeInProgress" } });
  try {
    // The resizer accepts a lowered request only after the previous request has been marked infeasible.
    const isWithdrawn = storageBytes(claim.spec.resources?.requests) < storageBytes(claim.status?.allocatedResources);
    await expand(volume, { isWithdrawn });
  } catch (error) {
    // The claim's expansion is complete, so this driver needs no step on the node.
    if (!isFirst && error instanceof InfeasibleError) return storageBytes(volume.spec.capacity);
    if (isFromOlderResizer(claim)) throw error;
    // Every claim update triggers another attempt, so write only the first failure, even if the message changes.
    const isInfeasible = error instanceof InfeasibleError;
    if (!isInfeasible && claim.status?.conditions?.some(({ type }) => type === "NodeResizeError")) throw error;
    const failure = {
      type: "NodeResizeError",
      status: "True",
      message: `failed to expand pvc with ${errorMessage(error)}`,
    } as const;
    await report({
      conditions: setCondition(claim.status?.conditions, failure, formatTime(world.clock.now())),
      ...(isInfeasible ? { allocatedResourceStatuses: { storage: "NodeResizeInfeasible" } } : {}),
    });
    throw error;
  }
  await report({
    capacity: volume.spec.capacity,
    allocatedResourceStatuses: undefined,
    conditions: claim.status?.conditions?.filter(({ type }) => !resizeConditions.includes(type)),
  });
  return storageBytes(volume.spec.capacity);
}
