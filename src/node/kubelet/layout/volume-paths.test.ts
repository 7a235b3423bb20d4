import { expect, test } from "bun:test";
import type { PersistentVolumeSpec, Volume } from "#api/types/core.v1.ts";
import { volumePathOf } from "./volume-paths.ts";

const csi = { driver: "d", volumeHandle: "h" };
const nfs = { server: "s", path: "/" };

test.each<[PersistentVolumeSpec, string | undefined]>([
  [{ csi }, "volumes/kubernetes.io~csi/pv/mount"],
  [{ csi, volumeMode: "Block" }, "volumeDevices/kubernetes.io~csi/pv"],
  [{ nfs }, "volumes/kubernetes.io~nfs/pv"],
  [{ local: { path: "/disk" } }, "volumes/kubernetes.io~local-volume/pv"],
  [{ hostPath: { path: "/disk" } }, undefined],
])("a PVC of %j has the name of its PersistentVolume", (spec, path) => {
  const volume = { name: "v", persistentVolumeClaim: { claimName: "claim" } };
  expect(volumePathOf(volume, { metadata: { name: "pv" }, spec })).toBe(path);
});

test.each<[Partial<Volume>, string | undefined]>([
  [{ csi }, "volumes/kubernetes.io~csi/v/mount"],
  [{ nfs }, "volumes/kubernetes.io~nfs/v"],
  [{ emptyDir: {} }, "volumes/kubernetes.io~empty-dir/v"],
  [{ hostPath: { path: "/disk" } }, undefined],
])("the inline volume %j has its own name", (source, path) => {
  expect(volumePathOf({ name: "v", ...source })).toBe(path);
});
