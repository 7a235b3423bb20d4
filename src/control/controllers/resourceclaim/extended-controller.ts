/**
 * Creates ResourceClaims for pods that request devices as extended resources (`nvidia.com/gpu: 1`), if a DeviceClass
 * declares the resource name and no node advertises it. Upstream's scheduler creates these claims itself. In kubun they
 * exist before the pod is scheduled.
 */
import { deviceClassForResource, deviceResources, extendedClaimAnnotation, isControlledBy, keyOf } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { byControllerUid, childrenOf, controllerUidIndex } from "../shared/pods.ts";
import { resourceClaimController } from "./controller.ts";
import { planExtendedClaim } from "./extended-plan.ts";
import { isPodDone } from "./plan.ts";

const { pods: podResource, nodes: nodeResource, resourceClaims, deviceClasses } = resourceReferences;

const byDeviceResource = "deviceResource";

export const extendedResourceClaims = defineController({
  name: "extended-resource-claims",
  identity: resourceClaimController.name,
  for: podResource,
  filter: (pod) => needsClaim(pod) && deviceResources(pod).length > 0,
  concurrency: 10,
  permissions: [],
  setUp({ client, informers }, pods) {
    const nodes = informers.informer(nodeResource);
    const claims = informers.informer(resourceClaims);
    const classes = informers.informer(deviceClasses);
    claims.addIndex(byControllerUid, controllerUidIndex);
    pods.addIndex(byDeviceResource, (pod) => (needsClaim(pod) ? deviceResources(pod) : []));
    nodes.addIndex(byDeviceResource, resourcesOfNode);
    const created = createWriteTracker(claims);

    function classesFor(pod: Pod): ReadonlyMap<string, string> {
      const found = deviceResources(pod).flatMap((name) => {
        const deviceClass = deviceClassForResource(name, classes.list());
        const isResourceOfNodes = nodes.byIndex(byDeviceResource, name).length > 0;
        return deviceClass && !isResourceOfNodes ? [[name, deviceClass.metadata.name] as const] : [];
      });
      return new Map(found);
    }

    const podsWith = (names: readonly string[]) =>
      names.flatMap((name) => pods.byIndex(byDeviceResource, name).map(keyOf));
    return {
      watches: [
        watch(classes, ({ metadata, spec }) =>
          podsWith([spec?.extendedResourceName ?? "", `deviceclass.resource.kubernetes.io/${metadata.name}`]),
        ),
        watch(nodes, (node) => podsWith(resourcesOfNode(node))),
      ],
      memories: [created],
      async reconcile(pod, key) {
        const wanted = needsClaim(pod) ? classesFor(pod) : new Map<string, string>();
        if (wanted.size === 0) return;
        const { claim: planned, mappings } = planExtendedClaim(pod, wanted);
        const present = childrenOf(claims, pod.metadata).find((each) => {
          return each.metadata.annotations?.[extendedClaimAnnotation] && isControlledBy(each, pod);
        });
        const claim = present ?? (await client.create(resourceClaims, planned));
        if (!present) created.wrote(key, claim.metadata.resourceVersion);
        const { name = "", namespace, uid } = pod.metadata;
        const status = {
          extendedResourceClaimStatus: { resourceClaimName: claim.metadata.name, requestMappings: mappings },
        };
        const patch = { metadata: { uid }, status };
        await client.patch(podResource, { name, namespace }, patch, { type: "strategic", subresource: "status" });
      },
    };
  },
});

const needsClaim = (pod: Pod): boolean =>
  !pod.spec?.nodeName && !pod.status?.extendedResourceClaimStatus && !pod.metadata.deletionTimestamp && !isPodDone(pod);

/** Returns extended resources that a device plugin of the node provides. */
function resourcesOfNode({ status }: Node): readonly string[] {
  const amounts = Object.entries(status?.allocatable ?? {});
  return amounts.flatMap(([name, amount]) => (name.includes("/") && amount !== "0" ? [name] : []));
}
