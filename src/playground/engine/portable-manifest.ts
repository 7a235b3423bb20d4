/** Turns a stored object into a manifest that works in another cluster. Pure. */
import type { KubeObject } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret, Service } from "#api/types/core.v1.ts";
import { isJsonObject, lookupTable } from "#lib/base/index.ts";

/** The cluster's own field managers. A user may choose any other name. */
const clusterManagers = /^(kube-.*|kubelet|agent|release-controller)$/;

/** Reports whether the user has set the field at a `fieldsV1` path, or any field if the path is empty. */
export const isSetByUser = ({ metadata: { managedFields = [] } }: KubeObject, ...path: readonly string[]): boolean =>
  managedFields.some(
    ({ manager = "", fieldsV1 }) =>
      !clusterManagers.test(manager) &&
      (path.length === 0 ||
        path.reduce<unknown>((fields, key) => (isJsonObject(fields) ? fields[key] : undefined), fieldsV1) !==
          undefined),
  );

/** Omits cluster-assigned fields, because another cluster would assign different values. */
export function portableManifestOf(object: KubeObject): KubeObject {
  const { status: _, metadata, ...rest } = object as KubeObject & { status?: unknown };
  const { name, namespace, labels } = metadata;
  const annotations = without(
    metadata.annotations,
    /^((pv|volume|volume\.beta|deployment)\.kubernetes\.io\/|kubernetes\.io\/service-account\.uid$)/,
  );
  const finalizers = metadata.finalizers?.filter((each) =>
    isSetByUser(object, "f:metadata", "f:finalizers", `v:"${each}"`),
  );
  const manifest = { ...rest, metadata: { name, namespace, labels, annotations, finalizers } };
  return { ...manifest, ...chosenFields[`${object.apiVersion} ${object.kind}`]?.(object as never) };
}

/** The labels, annotations and taints that the cluster puts on nodes. */
const systemNodeKeys =
  /^((beta\.)?kubernetes\.io\/(arch|os|hostname)$|node-role\.kubernetes\.io\/control-plane$|node\.kubernetes\.io\/(not-ready|unreachable|unschedulable|out-of-service)$)/;

const chosenFields = lookupTable<(object: never) => object>({
  "v1 Pod": (pod: Pod) => ({ spec: without(withoutAssigned(pod, "nodeName", "priority"), /^ephemeralContainers$/) }),
  "v1 Service": (service: Service) =>
    service.spec?.clusterIP === "None" ? {} : { spec: withoutAssigned(service, "clusterIP", "clusterIPs") },
  "v1 PersistentVolumeClaim": (claim: PersistentVolumeClaim) => ({ spec: withoutAssigned(claim, "volumeName") }),
  "v1 PersistentVolume": ({ spec }: PersistentVolume) => ({
    spec: { ...spec, claimRef: without(spec?.claimRef, /^(uid|resourceVersion)$/) },
  }),
  "v1 Secret": ({ type }: Secret) => (type === "kubernetes.io/service-account-token" ? { data: undefined } : {}),
  "v1 Node": ({ metadata: { name, labels, annotations }, spec }: Node) => ({
    metadata: { name, labels: without(labels, systemNodeKeys), annotations: without(annotations, systemNodeKeys) },
    spec: { unschedulable: spec?.unschedulable, taints: spec?.taints?.filter(({ key }) => !systemNodeKeys.test(key)) },
  }),
  "batch/v1 Job"({ spec, metadata: { name, namespace, labels, annotations } }: Job) {
    if (spec?.manualSelector) return {};
    const generated = /(controller-uid|job-name)$/;
    const { template } = spec!;
    const metadata = { ...template.metadata, labels: without(template.metadata?.labels, generated) };
    return {
      metadata: { name, namespace, annotations, labels: without(labels, generated) },
      spec: { ...without(spec, /^selector$/), template: { ...template, metadata } },
    };
  },
});

/** Returns the spec without those of the named fields that the cluster has filled in. */
function withoutAssigned(object: KubeObject & { readonly spec?: object }, ...names: readonly string[]): object {
  const isKept = (key: string): boolean => !names.includes(key) || isSetByUser(object, "f:spec", `f:${key}`);
  return Object.fromEntries(Object.entries(object.spec ?? {}).filter(([key]) => isKept(key)));
}

const without = <T extends object>(fields: T | undefined, keys: RegExp): T | undefined =>
  fields && (Object.fromEntries(Object.entries(fields).filter(([key]) => !keys.test(key))) as T);
