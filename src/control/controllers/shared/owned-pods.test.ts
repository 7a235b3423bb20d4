import { expect, test } from "bun:test";
import { type Client, type EventRecorder, resourceReferences } from "#api/client/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createOwnedPods } from "./owned-pods.ts";
import { createPodControl } from "./pod-control.ts";
import { byControllerUid } from "./pods.ts";
import { testInformer, testPod } from "./test-objects.ts";

test("a deleted pod is left out, even if the informer sees its deletion during the call", async () => {
  const { metadata, ...rest } = testPod("a", { labels: { app: "a" } });
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "rs", uid: "rs", controller: true }];
  const pod: Pod = { ...rest, metadata: { ...metadata, ownerReferences } };
  const owner: ReplicaSet = {
    metadata: { namespace: metadata.namespace, name: "rs", uid: "rs" },
    spec: { replicas: 1, selector: {}, template: { spec: pod.spec } },
  };
  const informer = testInformer<Pod>();
  const pods = { ...informer, byIndex: (index: string) => (index === byControllerUid ? [...informer.list()] : []) };
  const client = { delete: async () => undefined } as unknown as Client;
  const podControl = createPodControl({ client, pods, recorder: { event() {} } as unknown as EventRecorder });
  const ownedPods = createOwnedPods({
    client,
    pods,
    podControl,
    resource: resourceReferences.replicaSets,
    owners: { ...testInformer<ReplicaSet>(), addIndex() {} },
    selectorOf: () => ({ matchLabels: { app: "a" } }),
  });
  informer.set(pod);
  expect(await ownedPods.of("rs", owner)).toEqual([pod]);

  await podControl.delete(owner, [pod]);
  const owned = ownedPods.of("rs", owner);
  informer.set({ ...pod, metadata: { ...pod.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  expect(await owned).toEqual([]);
});
