import { expect, test } from "bun:test";
import {
  type DeletedClaim,
  encodeSavedClaim,
  formatTime,
  localVolumeAnnotations,
  type LocalVolumeInventory,
  newLocalVolume,
  savedClaimAnnotation,
} from "#api/index.ts";
import type { Namespace, PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { deletedClaimsMax, newDeletedClaim, type ReleasedVolume, surplusDeletedClaimOf } from "./retention-plan.ts";

const claimOf = (name: string, pod?: string) =>
  ({
    metadata: {
      namespace: "shop",
      name,
      uid: "claim",
      ownerReferences: pod && [{ kind: "Pod", name: pod, controller: true }],
    },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  }) as unknown as PersistentVolumeClaim;

function specOf(claim: PersistentVolumeClaim, annotations: Record<string, string>, more: Partial<ReleasedVolume> = {}) {
  const made = newLocalVolume(claim, { name: "pv", nodeName: "m1", reclaimPolicy: "Delete", annotations });
  const volume = { ...made, metadata: { ...made.metadata, creationTimestamp: formatTime(5_000) } } as PersistentVolume;
  return newDeletedClaim({ volume, namespace: undefined, inventories: [], nowMs: 0, retentionMs: 60_000, ...more })
    ?.spec;
}

const used = { [localVolumeAnnotations.used]: formatTime(0) };
const savedOf = (claim: PersistentVolumeClaim) => ({ ...used, [savedClaimAnnotation]: encodeSavedClaim(claim, "ns")! });

test("an unused or ephemeral volume is not kept, but one that a StatefulSet has scaled away is", () => {
  const ephemeral = claimOf("web-scratch", "web");
  const scaled = claimOf("data-db-1", "db-1");
  expect(specOf(claimOf("db"), {})).toBeUndefined();
  expect(specOf(ephemeral, savedOf(ephemeral))).toBeUndefined();
  expect(specOf(scaled, savedOf(scaled))).toMatchObject({ namespaceUid: "ns", expirationTime: formatTime(60_000) });
});

test("what only the node has reported is kept too", () => {
  const directories = [{ name: "pv" }, { name: "imported", setAsideFrom: "pv" }, { name: "other" }];
  const spec = { directories: directories.map((each) => ({ ...each, kind: "localVolumes" })) };
  const inventories = [{ metadata: { name: "m1" }, spec } as unknown as LocalVolumeInventory];
  expect(specOf(claimOf("db"), {}, { inventories })).toMatchObject({
    directories: ["m1/pv", "m1/imported"],
    volume: { metadata: { annotations: used } },
  });
});

test("a claim that was not saved belongs to no namespace that is younger than its volume", () => {
  const uidIn = (createdMs: number) => {
    const namespace = { metadata: { uid: "ns", creationTimestamp: formatTime(createdMs) } } as Namespace;
    return specOf(claimOf("db"), used, { namespace })!.namespaceUid;
  };
  expect([uidIn(4_000), uidIn(6_000)]).toEqual(["ns", undefined]);
});

test("a namespace that deletes very many claims displaces only its own", () => {
  const recordsOf = (namespaceOf: (index: number) => string, length = deletedClaimsMax + 1) =>
    Array.from({ length }, (_, index) => ({
      metadata: { name: String(index), creationTimestamp: formatTime(index * 1000) },
      spec: { claim: { metadata: { namespace: namespaceOf(index) } } },
    })) as unknown as DeletedClaim[];
  expect(surplusDeletedClaimOf(recordsOf(String, deletedClaimsMax))).toBeUndefined();
  expect(surplusDeletedClaimOf(recordsOf(String))?.metadata.name).toBe("0");
  expect(surplusDeletedClaimOf(recordsOf((index) => (index < 5 ? "shop" : "ci")))?.metadata.name).toBe("5");
});
