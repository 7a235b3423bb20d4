import { expect, test } from "bun:test";
import type { PersistentVolume, PersistentVolumeClaim, PersistentVolumeSpec } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { findMatchingVolume } from "./match.ts";

const claim: PersistentVolumeClaim = {
  metadata: { name: "data", namespace: "default", uid: "uid-data" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "2Gi" } }, storageClassName: "slow" },
};

function volume(name: string, storage: string, spec: Partial<PersistentVolumeSpec> = {}): PersistentVolume {
  const base = { accessModes: ["ReadWriteOnce" as const], capacity: { storage }, storageClassName: "slow" };
  return { metadata: liveMeta({ name, labels: { disk: name } }), spec: { ...base, ...spec } };
}

const found = (...volumes: PersistentVolume[]) => findMatchingVolume(claim, volumes)?.metadata.name;

test("selects the smallest volume that is large enough", () => {
  expect(found(volume("a", "10Gi"), volume("b", "2Gi"), volume("c", "1Gi"), volume("d", "3Gi"))).toBe("b");
  expect(found(volume("a", "1Gi"))).toBeUndefined();
});

test("skips PVs with a different storage class, mode or claimRef", () => {
  expect(found(volume("a", "2Gi", { storageClassName: "fast" }))).toBeUndefined();
  expect(found(volume("a", "2Gi", { accessModes: ["ReadOnlyMany"] }))).toBeUndefined();
  expect(found(volume("a", "2Gi", { volumeMode: "Block" }))).toBeUndefined();
  expect(found(volume("a", "2Gi", { claimRef: { namespace: "default", name: "other" } }))).toBeUndefined();
  expect(found(volume("a", "2Gi", { claimRef: { namespace: "default", name: "data", uid: "past" } }))).toBeUndefined();
});

test("prefers a PV that is pre-bound to the PVC", () => {
  const kept = volume("kept", "3Gi", { claimRef: { namespace: "default", name: "data" } });
  expect(found(volume("a", "2Gi"), kept)).toBe("kept");
});

test("the PVC's label selector filters the candidate PVs", () => {
  const selecting = { ...claim, spec: { ...claim.spec, selector: { matchLabels: { disk: "b" } } } };
  expect(findMatchingVolume(selecting, [volume("a", "2Gi"), volume("b", "9Gi")])?.metadata.name).toBe("b");
});
