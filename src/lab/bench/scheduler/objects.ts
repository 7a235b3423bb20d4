/** Makes the objects of a workload from its description and an index. */
import type { Draft } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import type { DeviceClass, ResourceClaimTemplate, ResourceSlice } from "#api/types/resource.v1.ts";
import type { CSINode } from "#api/types/storage.v1.ts";
import type { HollowNode } from "#lab/hollow/index.ts";
import type { CsiAttachLimit, PodBatch, SchedulerWorkload } from "./workload.ts";

const nodeDefaults: HollowNode = { name: "", resources: { cpu: "4", memory: "32Gi", pods: "110" } };

export function newBenchNode({ node }: SchedulerWorkload, index: number): HollowNode {
  return { ...nodeDefaults, name: `node-${index}`, ...node?.(index) };
}

export function newBenchCsiNode({ driver, count, replaces }: CsiAttachLimit, nodeName: string): Draft<CSINode> {
  return {
    metadata: {
      name: nodeName,
      ...(replaces ? { annotations: { "storage.alpha.kubernetes.io/migrated-plugins": replaces } } : {}),
    },
    spec: { drivers: [{ name: driver, nodeID: nodeName, allocatable: { count } }] },
  };
}

export function podBatchNamespaces({ namespace, namespaces }: PodBatch): readonly string[] {
  return namespaces === undefined
    ? [namespace]
    : Array.from({ length: namespaces }, (_, index) => `${namespace}-${index}`);
}

/** Returns the prefix of the group's pod names. Groups in the same namespace need different prefixes. */
export function podNamePrefixOf({ name }: PodBatch): string {
  return `${name}-`;
}

function objectKeyOf(group: PodBatch, index: number) {
  const { namespace, namespaces } = group;
  return {
    name: `${podNamePrefixOf(group)}${index}`,
    namespace: namespaces === undefined ? namespace : `${namespace}-${index % namespaces}`,
  };
}

export function newBenchPod(group: PodBatch, index: number): Draft<Pod> {
  const { metadata, spec } = group.template(index);
  const location = objectKeyOf(group, index);
  const claim = { name: "data", persistentVolumeClaim: { claimName: location.name } };
  return {
    metadata: { ...metadata, ...location },
    spec: {
      ...spec,
      ...(group.volume ? { volumes: [...(spec.volumes ?? []), claim] } : {}),
      ...(group.claimsDevice ? { resourceClaims: [{ name: "device", resourceClaimTemplateName: templateName }] } : {}),
    },
  };
}

const driver = "test-driver.cdi.k8s.io";
const templateName = "device";

export const deviceClass: Draft<DeviceClass> = {
  metadata: { name: "test-class" },
  spec: { selectors: [{ cel: { expression: `device.driver == "${driver}"` } }] },
};

export function newResourceClaimTemplate(namespace: string): Draft<ResourceClaimTemplate> {
  const requests = [{ name: "req-0", exactly: { deviceClassName: deviceClass.metadata.name! } }];
  return { metadata: { name: templateName, namespace }, spec: { spec: { devices: { requests } } } };
}

export function newBenchResourceSlice(nodeName: string, count: number): Draft<ResourceSlice> {
  const pool = { name: nodeName, generation: 1, resourceSliceCount: 1 };
  const devices = Array.from({ length: count }, (_, index) => ({ name: `device-${index}` }));
  return { metadata: { name: nodeName }, spec: { driver, nodeName, pool, devices } };
}

/** Returns a claim and a volume that are bound to each other. */
export function boundClaimAndVolume(
  group: PodBatch,
  index: number,
): { readonly claim: Draft<PersistentVolumeClaim>; readonly volume: Draft<PersistentVolume> } | undefined {
  const spec = group.volume?.(index);
  if (!spec) return undefined;
  const { name, namespace } = objectKeyOf(group, index);
  const claimRef = { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name };
  return {
    volume: { metadata: { name }, spec: { ...spec, claimRef } },
    claim: {
      metadata: { name, namespace, annotations: { "pv.kubernetes.io/bind-completed": "true" } },
      spec: {
        accessModes: spec.accessModes,
        resources: { requests: { storage: spec.capacity!.storage! } },
        storageClassName: "",
        volumeName: name,
      },
    },
  };
}
