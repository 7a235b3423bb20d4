/** Finds the objects that the pods of a node refer to, in the watch cache. Looks only at pods of this node. */
import { mirrorAnnotation, type Gateway, type ReferenceGrant, type ResourceDefinition } from "../../api/index.ts";
import type { PersistentVolumeClaim, Pod } from "../../api/types/core.v1.ts";
import type { Ingress } from "../../api/types/networking.v1.ts";
import type { ResourceSlice } from "../../api/types/resource.v1.ts";
import type { VolumeAttachment } from "../../api/types/storage.v1.ts";
import { isCertificateOf, secretsOf } from "../../api/routing/index.ts";
import type { CacheEntry } from "../cache/entry.ts";
import type { ResourceCache } from "../cache/resource-cache.ts";
import { nodeNameField, nodeNameOf } from "../cache/field-index.ts";
import { objectKey } from "../registry/keys.ts";
import { decodeStored } from "../registry/stored.ts";
import type { NodeRelations } from "./node-authorizer.ts";
import { podReferences, type PodReferences } from "./pod-references.ts";

export interface NodeRelationsSource {
  readonly podDefinition: ResourceDefinition;
  readonly pods: ResourceCache;
  /** Undefined where the cluster does not serve them. */
  readonly claims: ResourceCache | undefined;
  readonly attachments: ResourceCache | undefined;
  readonly slices: ResourceCache | undefined;
  /** Every node serves them, and needs their certificates. */
  readonly ingresses: ResourceCache | undefined;
  readonly gateways: () => readonly Gateway[];
  readonly grants: () => readonly ReferenceGrant[];
}

export function followNodeRelations(source: NodeRelationsSource): NodeRelations {
  const { podDefinition, pods, claims, attachments, slices, ingresses, gateways, grants } = source;
  const byNode = pods.indexBy(nodeNameField, nodeNameOf(podDefinition));
  const references = new WeakMap<CacheEntry, PodReferences>();

  const referencesOf = (entry: CacheEntry): PodReferences => {
    let found = references.get(entry);
    if (found === undefined) references.set(entry, (found = readReferences(decodeStored(entry) as Pod)));
    return found;
  };
  const isReferred = (node: string, plural: keyof PodReferences, namespace: string, name: string): boolean => {
    for (const entry of byNode.get(node)?.values() ?? []) {
      if (entry.namespace === namespace && referencesOf(entry)[plural].has(name)) return true;
    }
    return false;
  };
  /** A pod refers to a volume by the claim that is bound to it. */
  const isVolumeReferred = (node: string, volume: string): boolean => {
    for (const entry of byNode.get(node)?.values() ?? []) {
      for (const claim of referencesOf(entry).persistentvolumeclaims) {
        const stored = claims?.get(objectKey(claims.prefix, { namespace: entry.namespace, name: claim }));
        if (stored && (decodeStored(stored) as PersistentVolumeClaim).spec?.volumeName === volume) return true;
      }
    }
    return false;
  };
  const isCertificate = (namespace: string, name: string): boolean =>
    (ingresses?.list(namespace) ?? []).some((entry) => {
      return secretsOf(decodeStored(entry) as Ingress).some(({ secret }) => secret === name);
    }) || gateways().some((each) => isCertificateOf(each, { list: grants }, { namespace, name }));
  /** Attachments and slices have the node name in their spec. */
  const isAbout = (node: string, of: ResourceCache | undefined, name: string): boolean => {
    const stored = of?.get(objectKey(of.prefix, { namespace: "", name }));
    return stored !== undefined && (decodeStored(stored) as VolumeAttachment | ResourceSlice).spec.nodeName === node;
  };

  return {
    refers(node, { plural, namespace, name }) {
      if (plural === "persistentvolumes") return isVolumeReferred(node, name);
      if (plural === "volumeattachments") return isAbout(node, attachments, name);
      if (plural === "resourceslices") return isAbout(node, slices, name);
      if (isReferred(node, plural, namespace, name)) return true;
      return plural === "secrets" && isCertificate(namespace, name);
    },
    isOnNode: (node, pod) => byNode.get(node)?.has(objectKey(pods.prefix, pod)) ?? false,
  };
}

/** The kubelet creates mirror pods itself, so their references give it no access. */
const readReferences = (pod: Pod): PodReferences =>
  podReferences(pod.metadata.annotations?.[mirrorAnnotation] === undefined ? pod : { metadata: pod.metadata });
