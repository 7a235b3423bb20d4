import { expect, test } from "bun:test";
import { findDeletedPodDependencies } from "./sources.ts";

const spec = { containers: [{ name: "web", envFrom: [{ secretRef: { name: "key" } }] }] };

test("a terminating dependency counts as deleted", async () => {
  const get = async () => ({ metadata: { deletionTimestamp: "2027-01-01T00:00:00Z" } });
  expect(await findDeletedPodDependencies(spec, get)).toEqual(["Secret key"]);
});

test("a failed lookup is an error", async () => {
  await expect(findDeletedPodDependencies(spec, () => Promise.reject(new Error("timeout")))).rejects.toThrow("timeout");
});
