/** Scenarios for whether a pod fits a node. */
import { container, podFor, selector, zoneKey } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const schedulerScenarios: Record<string, Scenario> = {
  async "scheduler-resources"(run) {
    const initContainers = [container("s", "500m", { restartPolicy: "Always" }), container("i", "1")];
    await run.create("Pod", "a", podFor(0, { initContainers }));
    await run.create("Pod", "b", podFor(0, { containers: [container("c", "1")] }));
    await run.delete("Pod", "a");
    await run.reap();
  },

  async "scheduler-taints-and-gates"(run) {
    await run.patch("Node", "$NS-n0", { spec: { taints: [{ key: "a", effect: "NoSchedule" }] } });
    await run.create("Pod", "a", podFor(0, { schedulingGates: [{ name: "example.com/gate" }] }));
    await run.patch("Pod", "a", { spec: { schedulingGates: null } });
    await run.patch("Pod", "a", { spec: { tolerations: [{ key: "a", operator: "Exists" }] } });
  },

  async "scheduler-anti-affinity"(run) {
    await run.addNodes(1, 2);
    const requiredDuringSchedulingIgnoredDuringExecution = [{ topologyKey: zoneKey, labelSelector: selector }];
    await run.create(
      "Pod",
      "a",
      podFor(0, { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution } } }),
    );
    for (const number of [1, 2]) await run.create("Pod", `on-${number}`, podFor(number));
  },
};
