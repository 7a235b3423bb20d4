import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Draft } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { startMs, testInformer, testPod, type TestPodOptions } from "../shared/test-objects.ts";
import { countPods } from "./counts.ts";
import { PodCounter } from "./pod-counter.ts";

const replicaSet: Draft<ReplicaSet> = {
  metadata: { namespace: "default", name: "rs", uid: "rs" },
  spec: {
    selector: { matchLabels: { app: "a" } },
    template: { metadata: { labels: { app: "a", extra: "x" } }, spec: { containers: [] } },
  },
};

function podOf(name: string, owner: string, input: TestPodOptions): Pod {
  const pod = testPod(name, input);
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: owner, uid: owner, controller: true }];
  return { ...pod, metadata: { ...pod.metadata, ownerReferences } };
}

const step = fc.record({
  name: fc.constantFrom("p", "q", "r", "s"),
  owner: fc.constantFrom("rs", "other"),
  isGone: fc.boolean(),
  input: fc.record({
    phase: fc.constantFrom("Pending", "Running", "Failed" as const),
    ready: fc.boolean(),
    deleting: fc.boolean(),
    labels: fc.constantFrom({ app: "a" }, { app: "a", extra: "x" }),
  }),
});

test("the incremental pod counts always equal a full recount", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const pods = testInformer<Pod>();
      const podCounter = new PodCounter(pods, "ReplicaSet");
      for (const { name, owner, isGone, input } of steps) {
        pods.set(podOf(name, owner, input as TestPodOptions), isGone);
        const owned = [...pods.list()].filter((pod) => pod.metadata.ownerReferences![0]!.uid === "rs");
        expect(podCounter.countsOf(replicaSet)).toEqual(countPods(replicaSet, owned, startMs));
      }
    }),
  );
});

test("returns no counts while an owned pod does not match the selector", () => {
  const pods = testInformer<Pod>();
  const podCounter = new PodCounter(pods, "ReplicaSet");
  const pod = podOf("p", "rs", { labels: { app: "b" } });
  pods.set(pod);
  expect(podCounter.countsOf(replicaSet)).toBeUndefined();
  pods.set(pod, true);
  expect(podCounter.countsOf(replicaSet)).toMatchObject({ active: 0 });
});
