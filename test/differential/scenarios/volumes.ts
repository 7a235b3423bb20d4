/** Scenarios for volume binding and protection. */
import type { NodeSelectorTerm, PersistentVolumeSpec } from "#api/types/core.v1.ts";
import { claim, mounts, pod, volume } from "../objects.ts";
import type { Scenario } from "../run.ts";

export const volumeScenarios: Record<string, Scenario> = {
  async "volume-reserved-mismatch"(run) {
    const cases: Record<string, PersistentVolumeSpec> = {
      size: { capacity: { storage: "1Mi" } },
      access: { accessModes: ["ReadOnlyMany"] },
      block: { volumeMode: "Block" },
    };
    for (const [name, spec] of Object.entries(cases)) {
      await run.create(
        "PersistentVolume",
        `$NS-${name}`,
        volume("1Gi", { claimRef: { namespace: "$NS", name }, ...spec }),
      );
      await run.create("PersistentVolumeClaim", name, claim());
    }
  },

  async "volume-release-rebind"(run) {
    await run.create("PersistentVolume", "$NS-a", volume());
    await run.create("PersistentVolumeClaim", "a", claim());
    await run.delete("PersistentVolumeClaim", "a");
    await run.create("PersistentVolumeClaim", "a", claim());
    await run.patch("PersistentVolume", "$NS-a", { spec: { claimRef: null } });
    await run.patch("PersistentVolume", "$NS-a", { spec: { persistentVolumeReclaimPolicy: "Delete" } });
    await run.delete("PersistentVolumeClaim", "a");
  },

  async "volume-lost"(run) {
    await run.create("PersistentVolume", "$NS-a", volume());
    await run.create("PersistentVolumeClaim", "a", claim());
    await run.delete("PersistentVolume", "$NS-a");
    await run.patch("PersistentVolume", "$NS-a", { metadata: { finalizers: null } });
    await run.create("PersistentVolume", "$NS-a", volume());
  },

  async "volume-protection"(run) {
    await run.create("PersistentVolume", "$NS-a", volume());
    await run.create("PersistentVolumeClaim", "a", claim());
    await run.create("Pod", "a", pod(mounts("a")));
    await run.start();
    await run.delete("PersistentVolumeClaim", "a");
    await run.report(0, { exitCode: 0 });
  },

  async "volume-first-consumer"(run) {
    await run.create("StorageClass", "$NS", {
      provisioner: "example.com/disk",
      volumeBindingMode: "WaitForFirstConsumer",
    });
    const nodeSelectorTerms: NodeSelectorTerm[] = [
      { matchExpressions: [{ key: "topology.kubernetes.io/zone", operator: "In", values: ["elsewhere"] }] },
    ];
    await run.create(
      "PersistentVolume",
      "$NS-elsewhere",
      volume("1Gi", { nodeAffinity: { required: { nodeSelectorTerms } } }),
    );
    await run.create("PersistentVolumeClaim", "a", claim());
    await run.patch("PersistentVolumeClaim", "a", {
      metadata: { annotations: { "volume.kubernetes.io/selected-node": "$NS-n0" } },
    });
  },
};
