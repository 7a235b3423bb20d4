/**
 * Deletes pods that use a device with a NoExecute taint, if the pod's ResourceClaim does not tolerate the taint or its
 * toleration has expired.
 *
 * @see k8s.io/kubernetes/pkg/controller/devicetainteviction
 */
import { hasResourceClaims, keyOf, resourceClaimKeys, selectsDevice } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type {
  DeviceRequestAllocationResult,
  DeviceTaint,
  ResourceClaim,
  ResourceSlice,
} from "#api/types/resource.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { compareNumbers } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { deviceEvictionTimeMs } from "../node/taints.ts";
import { evictPod } from "../shared/disruption.ts";
import { isPodActive } from "../shared/pods.ts";
import { writeAll } from "../shared/writes.ts";

const { pods: podResource, resourceClaims: claimResource, resourceSlices: sliceResource } = resourceReferences;

const byPool = "devicePool";

export const deviceTaintController = defineController({
  name: "device-taint-eviction-controller",
  for: claimResource,
  filter: ({ status }) => status?.allocation !== undefined,
  concurrency: 4,
  permissions: [
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/status"], verbs: ["patch", "update"] },
    {
      apiGroups: ["resource.k8s.io"],
      resources: ["devicetaintrules", "resourceclaims", "resourceslices"],
      verbs: ["get", "list", "watch"],
    },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, claims) {
    const pods = informers.informer(podResource);
    const slices = informers.informer(sliceResource);
    const rules = informers.informer(resourceReferences.deviceTaintRules);
    claims.addIndex(byPool, poolsOfClaim);
    slices.addIndex(byPool, (slice) => [poolOfSlice(slice)]);
    /** Pod evictions that the informer may not reflect yet, by claim key. */
    const evicted = createWriteTracker(pods);

    /** Only slices from the pool's newest generation are valid. */
    function publishedTaintsOf({ driver, pool, device }: DeviceRequestAllocationResult): readonly DeviceTaint[] {
      const known = slices.byIndex(byPool, `${driver}/${pool}`).map(({ spec }) => spec);
      const newest = known
        .map((each) => each.pool.generation)
        .sort(compareNumbers)
        .at(-1);
      const current = known.filter((each) => each.pool.generation === newest);
      return current.flatMap(({ devices = [] }) => devices.find(({ name }) => name === device)?.taints ?? []);
    }

    const taintsOf = (device: DeviceRequestAllocationResult): readonly DeviceTaint[] => [
      ...publishedTaintsOf(device),
      ...[...rules.list()].filter((rule) => selectsDevice(rule, device)).map(({ spec }) => spec.taint!),
    ];

    async function evict(key: string, pod: Pod): Promise<void> {
      recorder.event(pod, { type: "Normal", reason: "DeviceTaintManagerEviction", message: "Marking for deletion" });
      const message = "Device Taint manager: deleting due to NoExecute taint";
      const disruption = { reason: "DeletionByDeviceTaintManager", message, nowMs: world.clock.now() };
      evicted.wrote(key, await evictPod(client, pod, disruption));
    }

    return {
      watches: [
        watch(pods, (pod) => (hasResourceClaims(pod) ? resourceClaimKeys(pod) : [])),
        watch(slices, (slice) => (isTainted(slice) ? claims.byIndex(byPool, poolOfSlice(slice)).map(keyOf) : [])),
        watch(rules, (rule) =>
          [...claims.list()]
            .filter((claim) => allocatedDevicesOf(claim).some((each) => selectsDevice(rule, each)))
            .map(keyOf),
        ),
      ],
      memories: [evicted],
      async reconcile(claim, key) {
        const nowMs = world.clock.now();
        const times = allocatedDevicesOf(claim).map((each) =>
          deviceEvictionTimeMs(each.tolerations, taintsOf(each), nowMs),
        );
        const atMs = Math.min(...times.filter((each) => each !== undefined));
        if (atMs === Number.POSITIVE_INFINITY) return undefined;
        if (atMs > nowMs) return { requeueAfterMs: atMs - nowMs };
        await writeAll(claim.status?.reservedFor ?? [], async ({ name, uid }) => {
          const pod = pods.get(`${claim.metadata.namespace}/${name}`);
          // A pod that is not bound yet may still get another device.
          if (pod?.spec?.nodeName && pod.metadata.uid === uid && isPodActive(pod)) await evict(key, pod);
        });
        return undefined;
      },
    };
  },
});

export const allocatedDevicesOf = (claim: ResourceClaim) => claim.status?.allocation?.devices?.results ?? [];

const poolsOfClaim = (claim: ResourceClaim): readonly string[] => [
  ...new Set(allocatedDevicesOf(claim).map(({ driver, pool }) => `${driver}/${pool}`)),
];

const poolOfSlice = ({ spec }: ResourceSlice): string => `${spec.driver}/${spec.pool.name}`;

const isTainted = ({ spec }: ResourceSlice): boolean =>
  spec.devices?.some(({ taints }) => taints?.some(({ effect }) => effect === "NoExecute")) ?? false;
