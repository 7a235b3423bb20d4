import { expect, test } from "bun:test";
import type { PersistentVolumeSpec, Volume } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { volumePathOf } from "./volume-paths.ts";

const csi = { driver: "d", volumeHandle: "h" };
const nfs = { server: "s", path: "/" };

test.each<[PersistentVolumeSpec, string | undefined]>([
  [{ csi }, "volumes/kubernetes.io~csi/pv/mount"],
  [{ csi, volumeMode: "Block" }, "volumeDevices/kubernetes.io~csi/pv"],
  [{ nfs }, "volumes/kubernetes.io~nfs/pv"],
  [{ local: { path: "/disk" } }, "volumes/kubernetes.io~local-volume/pv"],
  [{ hostPath: { path: "/disk" } }, undefined],
])("the volume path of a PVC backed by %j uses the PersistentVolume's name", (spec, path) => {
  const volume = { name: "v", persistentVolumeClaim: { claimName: "claim" } };
  expect(volumePathOf(volume, { metadata: liveMeta({ name: "pv" }), spec })).toBe(path);
});

test.each<[Partial<Volume>, string | undefined]>([
  [{ csi }, "volumes/kubernetes.io~csi/v/mount"],
  [{ nfs }, "volumes/kubernetes.io~nfs/v"],
  [{ emptyDir: {} }, "volumes/kubernetes.io~empty-dir/v"],
  [{ hostPath: { path: "/disk" } }, undefined],
])("the path of the inline volume %j uses the volume's name", (source, path) => {
  expect(volumePathOf({ name: "v", ...source })).toBe(path);
});
