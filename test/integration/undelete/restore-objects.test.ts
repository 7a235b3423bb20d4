import { expect, test } from "bun:test";
import { restoreObjects } from "#features/backup/api/restore/restore-objects.ts";
import { startSite } from "./harness.ts";

test("an object that a controller deletes at once, as it does a revoked user's binding, was still restored", async () => {
  await using site = await startSite({ workers: 0 });
  const client = {
    ...site.client,
    async create(resource, object) {
      const created = await site.client.create(resource, object);
      await site.client.delete(resource, { namespace: "default", name: "a" });
      return created;
    },
  } as typeof site.client;
  const object = { apiVersion: "v1", kind: "ConfigMap", metadata: { namespace: "default", name: "a" } };
  const context = { client, world: { clock: { after: () => () => {} } }, signal: new AbortController().signal };
  const result = await restoreObjects(context as never, [{ saved: object, wanted: object }] as never, "marker");
  expect([result.failures, result.created.length]).toEqual([[], 1]);
}, 120_000);
