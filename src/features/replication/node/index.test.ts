import { expect, mock, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { replicationExtension, type ReplicationHost } from "./index.ts";

test("an unused copy that cannot be deleted is a problem until a retry succeeds", async () => {
  const world = createFakeWorld();
  const host = createInMemoryKubeletHost();
  host.put("/pool/received/shop.m1/replicated.db/0123456789abcdef/rows", "");
  const destroy = mock<ReplicationHost["destroy"]>().mockRejectedValue(new Error("read-only file system"));
  const client = { get: async () => ({ status: { phase: "Current", standby: "m3" } }) };
  const kubelet = { world, host, client, nodeName: "m2", pool: { paths: { root: "/pool" } } };
  const extension = replicationExtension({ destroy } as unknown as ReplicationHost);
  extension.start!(kubelet as unknown as KubeletExtensionContext);

  await world.advance(90_000);
  expect(extension.problems!()).toEqual([
    { code: "VolumeCopyNotDeleted", detail: "/pool/received/shop.m1: read-only file system" },
  ]);
  destroy.mockResolvedValue();
  await world.advance(30_000);
  expect([extension.problems!(), await host.list("/pool/received")]).toEqual([[], []]);
});
