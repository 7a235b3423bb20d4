import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createConfigMapSecretCache } from "#node/kubelet/volumes/configmaps-and-secrets.ts";

test("a namespace's pods can make the kubelet watch only so many objects, until others have gone", async () => {
  const client = {
    list: async () => ({ items: [], metadata: { resourceVersion: "1" } }),
    watch: () => new Promise(() => undefined),
  } as unknown as Client;
  const cache = createConfigMapSecretCache({ world: createFakeWorld(), client, onChange() {} });
  const follow = (uid: string, namespace: string, length: number) =>
    cache.follow(
      uid,
      Array.from({ length }, (_, index) => ({ kind: "Secret", namespace, name: `${uid}-${index}` })),
    );
  follow("first", "preview", 1_500);
  follow("second", "preview", 600);
  follow("shop", "shop", 600);
  await expect(cache.synced("second")).rejects.toThrow("more than 2000");
  await cache.synced("shop");

  cache.follow("first", []);
  await cache.synced("second");
  cache.stop();
});
