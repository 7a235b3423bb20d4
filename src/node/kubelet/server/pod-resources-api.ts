/**
 * The pod resources API (KEP-606; k8s.io/kubelet: podresources/v1), which tells monitoring agents which container has
 * which device. kubun assigns no exclusive CPUs or memory, so those lists are always empty.
 */
import type { Container, Pod } from "#api/types/core.v1.ts";
import { list, message, type GrpcMethod, nested, RpcError, string, strings, unaryMethod } from "#lib/grpc/index.ts";
import { Empty, Topology } from "../devices/device-plugin-api.ts";
import { type DevicePlugins, isHealthy } from "../devices/device-plugins.ts";
import type { PodDevices } from "../devices/pod-devices.ts";
import { containersOf } from "../pod/pod-spec.ts";

const Devices = message({ resourceName: string(1), ids: strings(2), topology: nested(3, () => Topology) });
const ClaimResource = message({
  cdiDevices: list(1, () => message({ name: string(1) })),
  driverName: string(2),
  poolName: string(3),
  deviceName: string(4),
});
const Claim = message({ claimName: string(2), claimNamespace: string(3), resources: list(4, () => ClaimResource) });
const ContainerResources = message({ name: string(1), devices: list(2, () => Devices), claims: list(5, () => Claim) });
const PodResources = message({ name: string(1), namespace: string(2), containers: list(3, () => ContainerResources) });

export interface PodResourcesSources {
  /** Returns the non-terminal pods. */
  readonly pods: () => readonly Pod[];
  readonly devices: PodDevices;
  readonly plugins: DevicePlugins;
}

export function createPodResourcesApi({
  pods,
  devices,
  plugins,
}: PodResourcesSources): ReadonlyMap<string, GrpcMethod> {
  const ofDevice = (resourceName: string, id: string) => ({
    resourceName,
    ids: [id],
    topology: plugins.get(resourceName)?.devices.find((each) => each.id === id)?.topology,
  });

  function ofContainer(pod: Pod, container: Container) {
    const allocations = devices.allocations.of(pod.metadata.uid, container.name);
    const claims = Map.groupBy(devices.claims.devicesOf(pod, container), ({ claimName }) => claimName);
    return {
      name: container.name,
      devices: allocations.flatMap(({ resource, ids }) => ids.map((id) => ofDevice(resource, id))),
      claims: Array.from(claims, ([claimName, all]) => ({
        claimName,
        claimNamespace: pod.metadata.namespace,
        resources: all.map((each) => ({ ...each, cdiDevices: each.cdiDeviceIds.map((name) => ({ name })) })),
      })),
    };
  }

  function ofPod(pod: Pod) {
    const longRunning = containersOf(pod).filter(({ role }) => role === "app" || role === "sidecar");
    const { name = "", namespace = "" } = pod.metadata;
    return { name, namespace, containers: longRunning.map(({ container }) => ofContainer(pod, container)) };
  }

  function get({ name, namespace }: { readonly name: string; readonly namespace: string }) {
    const pod = pods().find(({ metadata }) => metadata.name === name && metadata.namespace === namespace);
    if (!pod) throw new RpcError("NotFound", `pod ${name} in namespace ${namespace} not found`);
    return { pod: ofPod(pod) };
  }

  const allocatable = () =>
    [...plugins.devices].flatMap(([resourceName, all]) =>
      all.filter(isHealthy).map(({ id, topology }) => ({ resourceName, ids: [id], topology })),
    );

  const methods = {
    List: unaryMethod(Empty, message({ pods: list(1, () => PodResources) }), () => ({ pods: pods().map(ofPod) })),
    Get: unaryMethod(
      message({ name: string(1), namespace: string(2) }),
      message({ pod: nested(1, () => PodResources) }),
      get,
    ),
    GetAllocatableResources: unaryMethod(Empty, message({ devices: list(1, () => Devices) }), () => ({
      devices: allocatable(),
    })),
  };
  return new Map(Object.entries(methods).map(([name, method]) => [`/v1.PodResourcesLister/${name}`, method]));
}
