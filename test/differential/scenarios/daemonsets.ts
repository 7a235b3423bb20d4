/** Scenarios for DaemonSets. */
import { daemonSet, pod, podSpec } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const daemonSetScenarios: Record<string, Scenario> = {
  async "daemonset-unready-pod"(run) {
    await run.addNodes(1, 2);
    await run.create("DaemonSet", "w", daemonSet());
    await run.start();
    await run.report(0, { ready: false });
    await run.setImage("DaemonSet", "bad");
    await run.converge();
  },

  async "daemonset-surge"(run) {
    await run.addNodes(1, 2);
    await run.create(
      "DaemonSet",
      "w",
      daemonSet({ updateStrategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } }),
    );
    await run.start();
    for (const image of ["bad", "v2"]) {
      await run.setImage("DaemonSet", image);
      await run.converge();
    }
  },

  async "daemonset-taints"(run) {
    await run.addNodes(1, 2);
    await run.patch("Node", "$NS-n1", { spec: { taints: [{ key: "a", effect: "NoSchedule" }] } });
    const template = pod({ nodeSelector: { pool: "$NS" }, tolerations: [{ key: "a", operator: "Exists" }] });
    await run.create(
      "DaemonSet",
      "w",
      daemonSet({ template, updateStrategy: { rollingUpdate: { maxUnavailable: 3 } } }),
    );
    await run.start();
    await run.patch("Node", "$NS-n2", { metadata: { labels: { pool: null } } });
    await run.reap();
    await run.edit("DaemonSet", { template: { spec: { ...podSpec("v2"), tolerations: null } } });
    await run.converge();
  },

  async "daemonset-stopped-pods"(run) {
    await run.create("DaemonSet", "w", daemonSet());
    await run.report(0, { exitCode: 0 });
    await run.patchPod(0, { metadata: { finalizers: ["example.com/hold"] } });
    await run.report(0, { exitCode: 1 });
  },
};
