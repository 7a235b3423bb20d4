import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { keyOf, type KubeObject, selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import { createPodSelectorIndex } from "./pod-selector-index.ts";
import { testInformer, testPod, testService } from "./test-objects.ts";

const labels = fc.record({ app: fc.constantFrom("a", "b"), tier: fc.constantFrom("x", "y") }, { requiredKeys: [] });
const selector = fc.constantFrom<LabelSelector | undefined>(
  undefined,
  {},
  { matchLabels: { app: "a" } },
  { matchLabels: { app: "a", tier: "x" } },
  { matchExpressions: [{ key: "tier", operator: "In", values: ["x", "y"] }] },
  { matchExpressions: [{ key: "app", operator: "DoesNotExist" }] },
);
const namespace = fc.constantFrom("default", "other");
const name = fc.constantFrom("1", "2", "3");
const step = fc.oneof(
  fc.record({ type: fc.constant("pod" as const), name, namespace, labels, isGone: fc.boolean() }),
  fc.record({ type: fc.constant("service" as const), name, namespace, selector, isGone: fc.boolean() }),
);

test("the selector-to-pod and pod-to-selector indexes stay consistent after any changes", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const pods = testInformer<Pod>();
      const services = testInformer<Service & { readonly by?: LabelSelector }>();
      const selectorOf = ({ by }: { readonly by?: LabelSelector }) => by && selectorFromLabelSelector(by);
      const selections = createPodSelectorIndex(services, pods, selectorOf);
      for (const each of steps) {
        const place = ({ metadata, ...rest }: KubeObject) => ({
          ...rest,
          metadata: { ...metadata, name: each.name, namespace: each.namespace },
        });
        if (each.type === "pod") pods.set(place(testPod("", { labels: each.labels as {} })) as Pod, each.isGone);
        else services.set({ ...(place(testService()) as Service), by: each.selector }, each.isGone);
        for (const service of services.list()) {
          const wanted = selectorOf(service);
          const isSelected = ({ metadata }: Pod) =>
            wanted !== undefined &&
            metadata.namespace === service.metadata.namespace &&
            selectorMatches(wanted, metadata.labels);
          const selected = [...pods.list()].filter(isSelected);
          const byKey = (of: readonly Pod[]) => of.map(keyOf).sort();
          expect(byKey(selections.podsOf(keyOf(service)))).toEqual(byKey(selected));
          for (const pod of pods.list()) {
            expect(selections.keysFor(pod).includes(keyOf(service))).toBe(selected.includes(pod));
          }
        }
      }
    }),
  );
});
