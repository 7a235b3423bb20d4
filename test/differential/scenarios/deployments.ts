/** Scenarios for Deployments, ReplicaSets and ReplicationControllers. */
import { pod, workload } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const deploymentScenarios: Record<string, Scenario> = {
  async "deployment-proportional"(run) {
    await run.create(
      "Deployment",
      "w",
      workload({ replicas: 10, strategy: { rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } } }),
    );
    await run.start();
    await run.setImage("Deployment", "bad");
    for (const replicas of [15, 4, 0, 3]) await run.edit("Deployment", { replicas });
    await run.setImage("Deployment", "v1");
    await run.converge();
  },

  async "deployment-deadline"(run) {
    await run.create("Deployment", "w", workload({ replicas: 2 }));
    await run.start();
    await run.setImage("Deployment", "bad");
    await run.edit("Deployment", { progressDeadlineSeconds: 1 });
    await run.wait(2);
    await run.edit("Deployment", { progressDeadlineSeconds: 600 });
    for (const paused of [true, false]) await run.edit("Deployment", { paused });
    await run.setImage("Deployment", "v1");
    await run.converge();
  },

  async "deployment-orphan-adopt"(run) {
    await run.create("Deployment", "w", workload({ replicas: 2 }));
    await run.start();
    await run.delete("Deployment", "w", "Orphan");
    await run.create("Deployment", "w", workload({ replicas: 3 }));
    await run.patchPod(1, { metadata: { labels: { app: "debug" } } });
    await run.delete("Deployment", "w", "Foreground");
    await run.reap();
  },

  async "deployment-quota"(run) {
    await run.create("ResourceQuota", "q", { spec: { hard: { pods: "2", "count/replicasets.apps": "1" } } });
    await run.create("Deployment", "w", workload({ replicas: 3 }));
    await run.start();
    await run.edit("Deployment", { replicas: 2 });
    await run.setImage("Deployment", "v2");
  },

  async "deployment-recreate"(run) {
    await run.create(
      "Deployment",
      "w",
      workload({ replicas: 2, strategy: { type: "Recreate" }, revisionHistoryLimit: 0 }),
    );
    await run.start();
    await run.setImage("Deployment", "v2");
    await run.converge();
  },

  async "deployment-surge-changed"(run) {
    await run.create(
      "Deployment",
      "w",
      workload({ replicas: 4, strategy: { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } }),
    );
    await run.start();
    await run.edit("Deployment", { strategy: { rollingUpdate: { maxSurge: 4 } } });
    await run.setImage("Deployment", "bad");
    await run.edit("Deployment", { replicas: 3 });
  },

  async "replicaset-finished-pods"(run) {
    await run.create("Pod", "done", pod());
    await run.report(0, { exitCode: 0 });
    await run.create("ReplicaSet", "w", workload({ template: pod({}, { finalizers: ["example.com/hold"] }) }));
    await run.start();
    await run.deletePod(0);
    await run.reap();
  },

  async "replicationcontroller-scale"(run) {
    await run.create("ReplicationController", "w", { spec: { replicas: 3, template: pod() } });
    await run.start();
    await run.patchPod(0, { metadata: { annotations: { "controller.kubernetes.io/pod-deletion-cost": "5" } } });
    await run.edit("ReplicationController", { replicas: 1 });
  },
};
