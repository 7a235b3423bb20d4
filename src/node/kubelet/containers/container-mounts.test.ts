import { expect, test } from "bun:test";
import type { Pod, VolumeMount } from "#api/types/core.v1.ts";
import type { RuntimeVersion } from "#node/runtime/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { checkMountsSupported, imageVolumeMountsOf, isRecursiveReadOnly } from "./container-mounts.ts";

const source = { reference: "model:1" };
const pod: Pod = {
  metadata: namespacedMeta(),
  spec: {
    containers: [],
    volumes: [
      { name: "data", emptyDir: {} },
      { name: "model", image: source },
    ],
  },
};
const data = { name: "data", mountPath: "/data" };
const model = { name: "model", mountPath: "/model" };

test("finds the mounts of image volumes", () => {
  const container = { name: "app", volumeMounts: [data, model, { name: "unknown", mountPath: "/unknown" }] };
  expect(imageVolumeMountsOf(pod, container)).toEqual([{ mount: model, source }]);
  expect(imageVolumeMountsOf({ metadata: namespacedMeta(), spec: { containers: [] } }, container)).toEqual([]);
});

test.each([
  [true, "Enabled", false, true],
  [true, "IfPossible", true, true],
  [true, "IfPossible", false, false],
  [true, "Disabled", true, false],
  [false, "Enabled", true, false],
] as const)(
  "readOnly %p with %s and runtime support %p is recursive: %p",
  (readOnly, recursiveReadOnly, recursiveReadOnlyMounts, expected) => {
    expect(isRecursiveReadOnly({ ...data, readOnly, recursiveReadOnly }, { recursiveReadOnlyMounts })).toBe(expected);
  },
);

test.each([
  ["an image", model, { imageMounts: true }],
  [
    "recursive read-only mode",
    { ...data, readOnly: true, recursiveReadOnly: "Enabled" },
    { recursiveReadOnlyMounts: true },
  ],
] as const)("a mount that requests %s needs runtime support", (what, mount, support) => {
  const check =
    (volumeMounts?: VolumeMount[], features = {}) =>
    () =>
      checkMountsSupported(pod, { name: "app", volumeMounts }, features as RuntimeVersion);
  expect(check([data, mount])).toThrow(
    `volume "${mount.name}" requested ${what}, but it is not supported by the runtime`,
  );
  expect(check([data, mount], support)).not.toThrow();
  expect(check([data])).not.toThrow();
  expect(check()).not.toThrow();
});
