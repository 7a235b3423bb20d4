/**
 * Maintains the `Unused` condition of PVCs, whose transition time helps administrators find forgotten volumes
 * (KEP-5541).
 *
 * @see k8s.io/kubernetes/pkg/controller/volume/pvcprotection
 */
import { formatTime, setCondition, pvcKeysOf } from "#api/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { byPvcKey, isPodTerminal } from "../shared/pods.ts";
import { writeStatus } from "../shared/writes.ts";

const { persistentVolumeClaims: claimResource, pods: podResource } = resourceReferences;

const unused = {
  type: "Unused",
  status: "True",
  reason: "NoPodsUsingPVC",
  message: "No pods are currently referencing this PVC",
};
const used = {
  type: "Unused",
  status: "False",
  reason: "PodUsingPVC",
  message: "A pod is currently referencing this PVC",
};

export const unusedClaims = defineController({
  name: "unused-claims-controller",
  for: claimResource,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["persistentvolumeclaims/status"], verbs: ["update"] }],
  setUp({ client, informers, world }) {
    const pods = informers.informer(podResource);
    pods.addIndex(byPvcKey, pvcKeysOf);
    return {
      watches: [watch(pods, pvcKeysOf)],
      async reconcile(claim, key) {
        if (claim.metadata.deletionTimestamp || claim.status?.phase !== "Bound") return;
        const isUsed = !pods.byIndex(byPvcKey, key).every(isPodTerminal);
        const conditions = setCondition(
          claim.status?.conditions,
          isUsed ? used : unused,
          formatTime(world.clock.now()),
        );
        await writeStatus(client, claimResource, claim, { ...claim.status, conditions });
      },
    };
  },
});
