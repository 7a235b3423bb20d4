import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { memoryShrinkBlocker, planResize, type ResizeStep } from "./plan.ts";
import { containerCgroupOf, containerAllocationOf, podCgroupOf } from "./sizes.ts";

const podOf = (limits: readonly number[]): Pod => ({
  metadata: namespacedMeta(),
  spec: {
    containers: limits.map((milliCpu, index) => ({
      name: `c${index}`,
      resources: milliCpu === 0 ? {} : { limits: { cpu: `${milliCpu}m` } },
    })),
  },
});

test("container CPU limits never exceed the pod limit during a resize, and end at the desired values", async () => {
  const limits = fc.array(fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 4000 })), { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(limits, limits, (before, after) => {
      const old = podOf(before);
      const pod = podOf(after);
      const running = pod.spec.containers.map((container, index) => {
        return { id: container.name, container, inForce: containerAllocationOf(old, old.spec.containers[index]!) };
      });
      let sandbox = podCgroupOf(old);
      const groups = new Map(running.map(({ id, inForce }) => [id, containerCgroupOf(inForce)]));
      for (const step of planResize(pod, sandbox, running).steps) {
        if (step.type === "sandbox") sandbox = step.to;
        else groups.set(step.id, step.to);
        for (const { cpuQuotaUs } of groups.values())
          expect(cpuQuotaUs).toBeLessThanOrEqual(sandbox.cpuQuotaUs || Infinity);
      }
      expect(sandbox).toEqual(podCgroupOf(pod));
      expect([...groups.values()]).toEqual(
        running.map(({ container }) => containerCgroupOf(containerAllocationOf(pod, container))),
      );
    }),
  );
});

test("a container's memory limit is not lowered while its usage is unknown", () => {
  const step = { type: "container", id: "id", name: "app", to: { memoryLimitBytes: 1 } } as ResizeStep;
  const usage = { sandboxId: "sandbox", cpuNs: 0, network: undefined, containers: new Map() };
  expect(memoryShrinkBlocker(step, usage)).toContain('the memory usage of container "app" is unknown');
});
