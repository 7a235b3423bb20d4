/** Reads what has been deleted. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import {
  type DeletedClaim,
  deletedClaims,
  type DeletedNamespace,
  deletedNamespaces,
  isLocalVolume,
  localVolumeInventories,
} from "#api/index.ts";
import type { Namespace, PersistentVolume } from "#api/types/core.v1.ts";
import { type FormerClaim, formerClaimsOf } from "../former-claims.ts";
import type { UndeleteContext } from "./context.ts";

const { namespaces: namespaceResource, nodes, persistentVolumeClaims, persistentVolumes } = resourceReferences;

/** A standby that is up begins the failover of a volume with lost files well within this time. */
const standbyMsMax = 10_000;

/** The deleted claims and namespaces are in order, the latest first. */
export interface Deletions {
  readonly claims: readonly FormerClaim[];
  /** Includes those that have only former copies left. */
  readonly claimRecords: readonly DeletedClaim[];
  readonly namespaces: readonly DeletedNamespace[];
  readonly liveNamespaces: ReadonlyMap<string, Namespace>;
  readonly volumes: readonly PersistentVolume[];
}

export interface Target {
  readonly namespace: string;
  /** Undefined if the target is the namespace. */
  readonly claim: string | undefined;
}

export async function readDeletions(client: Client): Promise<Deletions> {
  const { items: saved } = await client.list(deletedNamespaces, {});
  // A DeletedClaim is created before its volume is deleted, so this order misses no claim.
  const { items: volumes } = await client.list(persistentVolumes, {});
  const [records, inventories, live, machines] = await Promise.all([
    client.list(deletedClaims, {}),
    client.list(localVolumeInventories, {}),
    client.list(namespaceResource, {}),
    client.list(nodes, {}),
  ]);
  return {
    claims: formerClaimsOf({
      deletedClaims: records.items,
      persistentVolumes: volumes,
      localVolumeInventories: inventories.items,
      namespaces: live.items,
      nodes: machines.items,
    }),
    claimRecords: records.items,
    namespaces: saved.toSorted((a, b) => b.metadata.creationTimestamp!.localeCompare(a.metadata.creationTimestamp!)),
    liveNamespaces: new Map(live.items.map((each) => [each.metadata.name, each])),
    volumes,
  };
}

/** Waits until a deletion of the target has finished. `agent delete` returns before the volumes are released. */
export async function readSettledDeletions(context: UndeleteContext, target: Target): Promise<Deletions> {
  const { client, world } = context;
  const startMs = world.clock.monotonicMs();
  const findStep = (deletions: Deletions) => {
    const isLate = world.clock.monotonicMs() - startMs >= standbyMsMax;
    const waiting = new Set(
      deletions.claims.flatMap(({ id, files }) => (isLate && files === "AwaitsStandby" ? id : [])),
    );
    const volumes = deletions.volumes.filter(({ metadata }) => !waiting.has(metadata.uid));
    return findPendingStep(client, target, { ...deletions, volumes });
  };
  const deletions = await readDeletions(client);
  if ((await findStep(deletions)) === undefined) return deletions;
  await context.awaitResult({
    activity: "waiting until the deletion has finished",
    read: async () => findStep(await readDeletions(client)),
    pendingOf: (step) => step,
    stallMsMax: 2 * 60_000,
    advice: "A deletion cannot be stopped halfway. Let it finish, and run this command again.",
  });
  return readDeletions(client);
}

async function findPendingStep(client: Client, { namespace, claim: name }: Target, deletions: Deletions) {
  if (deletions.liveNamespaces.get(namespace)?.metadata.deletionTimestamp)
    return `the namespace ${namespace} is terminating`;
  const { items: claims } = await client.list(persistentVolumeClaims, { namespace });
  if (claims.some(({ metadata }) => metadata.name === name && metadata.deletionTimestamp))
    return `the claim ${name} is terminating, and stays until no pod uses it`;
  const releasing = deletions.volumes.find((volume) => {
    const { claimRef, persistentVolumeReclaimPolicy: policy } = volume.spec;
    if (!claimRef?.uid || claimRef.namespace !== namespace || (name ?? claimRef.name) !== claimRef.name) return false;
    if (claims.some((claim) => claim.metadata.uid === claimRef.uid)) return false;
    return policy === "Retain" ? volume.status?.phase !== "Released" : isLocalVolume(volume);
  });
  return releasing && `the volume ${releasing.metadata.name} is being released`;
}

/** An ID may be abbreviated. Without one, every deletion matches. */
export const matchesId = (id: string, given: string | undefined): boolean => id.startsWith(given ?? "");

export const isClaimOf = ({ claim: { metadata } }: Pick<FormerClaim, "claim">, target: Target): boolean =>
  metadata.namespace === target.namespace && (target.claim ?? metadata.name) === metadata.name;
