import { expect, test } from "bun:test";
import type { Volume } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { tokenKey, volumeContent, type VolumeContentInput } from "./volume-content.ts";

const megabyte = "x".repeat(2 ** 20);
const input = {
  pod: { metadata: { annotations: { large: megabyte } }, spec: { containers: [] } },
  references: { configMap: () => ({ metadata: {}, data: { large: megabyte, small: "" } }) },
} as unknown as VolumeContentInput;
const paths = Array.from({ length: 70 }, (_, index) => `file-${index}`);
const projecting = (key: string) => ({
  projected: { sources: paths.map((path) => ({ configMap: { name: "m", items: [{ key, path }] } })) },
});
const fieldRef = { fieldPath: "metadata.annotations['large']" };

test.each<Volume>([
  { name: "large keys", ...projecting("large") },
  { name: "small keys of a large object", ...projecting("small") },
  { name: "items", configMap: { name: "m", items: paths.map((path) => ({ key: "large", path })) } },
  { name: "annotations", downwardAPI: { items: paths.map((path) => ({ path, fieldRef })) } },
])("the volume content size limit rejects repeated $name", (volume) => {
  expect(() => void volumeContent(volume, input)).toThrow("the volume reads more than");
});

test("the pod's user owns only the credential files in a projected volume", () => {
  const serviceAccountToken = { path: "token" };
  const pod = {
    metadata: namespacedMeta(),
    spec: { securityContext: { runAsUser: 7 }, containers: [{ name: "app" }] },
  };
  const sources = [{ serviceAccountToken }, { configMap: { name: "m", items: [{ key: "small", path: "small" }] } }];
  const tokens = new Map([[tokenKey(serviceAccountToken), "t"]]);
  const { files, owner } = volumeContent({ name: "v", projected: { sources } }, { ...input, pod, tokens });
  expect(files.map(({ isPrivate }) => (isPrivate ? owner.uid : 0))).toEqual([7, 0]);
});
