/** Uses the watch cache to find the objects that a node's pods reference. Examines only that node's pods. */
import { isBoundTo, mirrorAnnotation, type ResourceDefinition } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import type { ResourceSlice } from "#api/types/resource.v1.ts";
import type { VolumeAttachment } from "#api/types/storage.v1.ts";
import type { PodCertificateRequest } from "#api/types/certificates.v1.ts";
import type { CacheEntry } from "../cache/entry.ts";
import { nodeNameField, nodeNameGetter } from "../cache/field-index.ts";
import type { ResourceCache } from "../cache/resource-cache.ts";
import { objectKey } from "../registry/keys.ts";
import { decodeStoredObject } from "../registry/stored.ts";
import type { NodeAuthorizerGraph } from "./node-authorizer.ts";
import { podReferences, type PodReferences } from "./pod-references.ts";

export interface NodeAuthorizerGraphSource {
  readonly podDefinition: ResourceDefinition;
  readonly pods: ResourceCache;
  /** Undefined if the cluster does not serve PVCs. */
  readonly claims: ResourceCache | undefined;
  readonly volumes: ResourceCache | undefined;
  readonly attachments: ResourceCache | undefined;
  readonly slices: ResourceCache | undefined;
  readonly certificateRequests: ResourceCache | undefined;
}

export function watchNodeAuthorizerGraph(source: NodeAuthorizerGraphSource): NodeAuthorizerGraph {
  const { podDefinition, pods, claims, volumes, attachments, slices, certificateRequests } = source;
  const byNode = pods.indexBy(nodeNameField, nodeNameGetter(podDefinition));
  const references = new WeakMap<CacheEntry, PodReferences>();

  const referencesOf = (entry: CacheEntry): PodReferences => {
    let found = references.get(entry);
    if (found === undefined) references.set(entry, (found = readReferences(decodeStoredObject(entry) as Pod)));
    return found;
  };
  const isReferred = (node: string, plural: keyof PodReferences, namespace: string, name: string): boolean => {
    for (const entry of byNode.get(node)?.values() ?? []) {
      if (entry.namespace === namespace && referencesOf(entry)[plural].has(name)) return true;
    }
    return false;
  };
  /** Returns the volumes that are bound to the claims of the node's pods. */
  function* volumesOf(node: string): Iterable<PersistentVolume> {
    for (const entry of byNode.get(node)?.values() ?? []) {
      for (const name of referencesOf(entry).persistentvolumeclaims) {
        const claim = find<PersistentVolumeClaim>(claims, entry.namespace, name);
        const volume = find<PersistentVolume>(volumes, "", claim?.spec?.volumeName ?? "");
        if (claim && volume && isBoundTo(volume, claim)) yield volume;
      }
    }
  }
  const isSecretOfVolume = (node: string, namespace: string, name: string): boolean =>
    [...volumesOf(node)].some(({ spec }) => {
      const { nodeStageSecretRef, nodePublishSecretRef, nodeExpandSecretRef } = spec?.csi ?? {};
      const secrets = [nodeStageSecretRef, nodePublishSecretRef, nodeExpandSecretRef];
      return secrets.some((each) => each?.namespace === namespace && each.name === name);
    });
  /** Attachments and slices have the node name in their spec. */
  const isAbout = (node: string, of: ResourceCache | undefined, name: string): boolean =>
    find<VolumeAttachment | ResourceSlice>(of, "", name)?.spec.nodeName === node;

  return {
    refers(node, { plural, namespace, name }) {
      if (plural === "persistentvolumes") return [...volumesOf(node)].some(({ metadata }) => metadata.name === name);
      if (plural === "volumeattachments") return isAbout(node, attachments, name);
      if (plural === "resourceslices") return isAbout(node, slices, name);
      if (plural === "podcertificaterequests") {
        return find<PodCertificateRequest>(certificateRequests, namespace, name)?.spec.nodeName === node;
      }
      if (isReferred(node, plural, namespace, name)) return true;
      return plural === "secrets" && isSecretOfVolume(node, namespace, name);
    },
    isOnNode: (node, pod) => byNode.get(node)?.has(objectKey(pods.prefix, pod)) ?? false,
  };
}

function find<T>(cache: ResourceCache | undefined, namespace: string, name: string): T | undefined {
  const stored = cache?.get(objectKey(cache.prefix, { namespace, name }));
  return stored && (decodeStoredObject(stored) as T);
}

/** The kubelet creates mirror pods itself, so their references give it no access. */
const readReferences = (pod: Pod): PodReferences =>
  podReferences(pod.metadata.annotations?.[mirrorAnnotation] === undefined ? pod : { metadata: pod.metadata });
