import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { AcceptedNames } from "./accepted-names.ts";

const definition = (name: string, plural: string, resourceVersion = "1"): CustomResourceDefinition => ({
  metadata: liveMeta({ name, resourceVersion }),
  spec: { group: "example.com", scope: "Cluster", names: { plural, kind: name }, versions: [] },
});

test("the first CRD claims a name, and the second claims it once the first is deleted", async () => {
  const list = async () => ({ items: [], metadata: {} });
  const names = await AcceptedNames.read({ list } as unknown as Client, createFakeWorld().clock);
  const first = names.accept(definition("a", "things"))!;
  expect(first.status?.acceptedNames?.plural).toBe("things");
  expect(names.isSettled("a", "1")).toBe(false);
  names.settle({ ...first, metadata: { ...first.metadata, resourceVersion: "2" } });
  expect(names.isSettled("a", "2")).toBe(true);

  const second = names.accept(definition("b", "things"))!;
  expect(second.status?.acceptedNames?.plural).toBe("");
  expect(names.remove("a")).toEqual(["b"]);
  expect(names.accept(second)?.status?.acceptedNames?.plural).toBe("things");
});
