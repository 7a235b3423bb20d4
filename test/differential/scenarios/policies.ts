/** Scenarios for disruption budgets, quotas and deletion policies. */
import { isPodActive, isPodReady } from "#control/controllers/shared/pods.ts";
import { claim, container, ownedBy, pod, selector, service, workload } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const policyScenarios: Record<string, Scenario> = {
  async "pdb-deployment"(run) {
    await run.create("Deployment", "w", workload({ replicas: 4 }));
    await run.create("PodDisruptionBudget", "w", { spec: { selector, maxUnavailable: "25%" } });
    await run.start();
    for (let count = 0; count < 2; count++) await run.evict(0, (each) => isPodActive(each) && isPodReady(each));
    await run.converge();
    await run.report(0, { ready: false });
    await run.evict(0, (each) => !isPodReady(each));
  },

  async "pdb-custom-resource"(run) {
    await run.create("Database", "w", { spec: { replicas: 3 } });
    for (const name of ["a", "b", "c"])
      await run.create("Pod", name, pod({}, ownedBy("Database", "w", { controller: true })));
    await run.start();
    await run.create("PodDisruptionBudget", "w", { spec: { selector, maxUnavailable: 1 } });
    for (let count = 0; count < 3; count++) {
      await run.evict(0);
      await run.reap();
    }
  },

  async "pdb-bare-pod"(run) {
    await run.create("Pod", "a", pod());
    await run.start();
    await run.create("PodDisruptionBudget", "w", { spec: { selector, maxUnavailable: 1 } });
    await run.evict(0);
  },

  async quota(run) {
    const hard = {
      pods: "3",
      "requests.cpu": "1",
      "requests.storage": "3Gi",
      "services.nodeports": "0",
      "count/databases.example.com": "1",
      "requests.example.com/gpu": "1",
    };
    await run.create("ResourceQuota", "all", { spec: { hard } });
    await run.create("ResourceQuota", "terminating", { spec: { hard: { pods: "1" }, scopes: ["Terminating"] } });
    await run.create("Pod", "none", pod());
    await run.create(
      "Pod",
      "a",
      pod({
        containers: [container("c", "200m")],
        initContainers: [container("s", "100m", { restartPolicy: "Always" }), container("i", "500m")],
      }),
    );
    await run.create("Pod", "b", pod({ containers: [container("c", "500m")] }));
    await run.patch("Pod", "a", { spec: { activeDeadlineSeconds: 9999 } });
    await run.report(0, { exitCode: 0 });
    for (const name of ["a", "b"]) await run.create("PersistentVolumeClaim", name, claim("2Gi"));
    for (const name of ["a", "b"]) await run.create("Database", name);
    await run.create("Service", "w", service({ type: "NodePort" }));
    await run.delete("Database", "a");
  },

  async "gc-foreground-non-blocking"(run) {
    await run.create("ConfigMap", "owner", { metadata: { finalizers: ["example.com/wait-for-dependents"] } });
    await run.create("ConfigMap", "dependent", { metadata: ownedBy("ConfigMap", "owner") });
    await run.delete("ConfigMap", "owner", "Foreground");
  },
};
