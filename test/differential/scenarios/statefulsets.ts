/** Scenarios for StatefulSets. */
import { claim, ownedBy, statefulSet } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const statefulSetScenarios: Record<string, Scenario> = {
  async "statefulset-on-delete"(run) {
    await run.create("StatefulSet", "w", statefulSet({ replicas: 2, updateStrategy: { type: "OnDelete" } }));
    await run.converge();
    await run.setImage("StatefulSet", "v2");
    for (const index of [0, 1]) {
      await run.deletePod(index);
      await run.converge();
    }
  },

  async "statefulset-parallel-unready"(run) {
    await run.create("StatefulSet", "w", statefulSet({ replicas: 3, podManagementPolicy: "Parallel" }));
    await run.start();
    for (const index of [0, 1, 2]) await run.report(index, { ready: false });
    await run.setImage("StatefulSet", "v2");
  },

  async "statefulset-parallel-lowest-unready"(run) {
    await run.create("StatefulSet", "w", statefulSet({ replicas: 3, podManagementPolicy: "Parallel" }));
    await run.start();
    await run.report(0, { ready: false });
    await run.setImage("StatefulSet", "v2");
    await run.converge();
  },

  async "statefulset-type-only-strategy"(run) {
    await run.create("StatefulSet", "w", statefulSet({ replicas: 3, updateStrategy: { type: "RollingUpdate" } }));
    await run.converge();
    await run.setImage("StatefulSet", "bad");
    await run.converge();
    await run.deletePod(0);
    await run.converge();
  },

  async "statefulset-start-partition"(run) {
    await run.create(
      "StatefulSet",
      "w",
      statefulSet({ replicas: 3, ordinals: { start: 1 }, updateStrategy: { rollingUpdate: { partition: 2 } } }),
    );
    await run.converge();
    await run.setImage("StatefulSet", "v2");
    await run.converge();
  },

  async "statefulset-retention"(run) {
    const policy = (whenDeleted: string, whenScaled: string) => ({
      persistentVolumeClaimRetentionPolicy: { whenDeleted, whenScaled },
    });
    await run.create("StatefulSet", "w", statefulSet({ replicas: 3, ...policy("Delete", "Delete") }));
    await run.converge();
    await run.edit("StatefulSet", { replicas: 2 });
    await run.reap();
    await run.edit("StatefulSet", policy("Retain", "Retain"));
    await run.edit("StatefulSet", { replicas: 1 });
    await run.reap();
    await run.edit("StatefulSet", policy("Delete", "Retain"));
    await run.delete("StatefulSet", "w");
    await run.reap();
  },

  async "statefulset-undo-scale-down"(run) {
    await run.create(
      "StatefulSet",
      "w",
      statefulSet({
        replicas: 3,
        podManagementPolicy: "Parallel",
        persistentVolumeClaimRetentionPolicy: { whenScaled: "Delete" },
      }),
    );
    await run.start();
    await run.edit("StatefulSet", { replicas: 0 });
    await run.edit("StatefulSet", { replicas: 3 });
    await run.converge();
  },

  async "statefulset-retain-while-terminating"(run) {
    await run.create(
      "StatefulSet",
      "w",
      statefulSet({
        replicas: 1,
        persistentVolumeClaimRetentionPolicy: { whenScaled: "Delete", whenDeleted: "Delete" },
      }),
    );
    await run.start();
    await run.edit("StatefulSet", { replicas: 0 });
    await run.edit("StatefulSet", {
      persistentVolumeClaimRetentionPolicy: { whenScaled: "Retain", whenDeleted: "Retain" },
    });
    await run.reap();
  },

  async "statefulset-claim-metadata"(run) {
    await run.create("ConfigMap", "owner");
    const metadata = { name: "data", finalizers: ["example.com/keep"], labels: { a: "b" }, annotations: { a: "b" } };
    const template = { metadata: { ...metadata, ...ownedBy("ConfigMap", "owner") }, ...claim() };
    await run.create("StatefulSet", "w", statefulSet({ volumeClaimTemplates: [template] }));
  },

  async "statefulset-orphan-adopt"(run) {
    await run.create("StatefulSet", "w", statefulSet({ replicas: 2 }));
    await run.converge();
    await run.delete("StatefulSet", "w", "Orphan");
    await run.create(
      "StatefulSet",
      "w",
      statefulSet({ replicas: 3, volumeClaimTemplates: [{ metadata: { name: "data" }, ...claim("2Gi") }] }),
    );
    await run.converge();
  },

  async "statefulset-blocked-scale-down"(run) {
    await run.create(
      "StatefulSet",
      "w",
      statefulSet({ replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: "Delete" } }),
    );
    await run.converge();
    await run.report(0, { ready: false });
    await run.edit("StatefulSet", { replicas: 1 });
    await run.evict(1);
    await run.reap();
  },
};
