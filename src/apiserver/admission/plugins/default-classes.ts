/**
 * DefaultStorageClass and DefaultIngressClass: assign the default class, if any, to PVCs and Ingresses that specify
 * none.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/storage/storageclass/setdefault
 * @see k8s.io/kubernetes/plugin/pkg/admission/network/defaultingressclass
 */
import { defaultClassOf, defaultStorageClassOf, type Draft, type ResourceName } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { forResource, type AdmissionPlugin, type PluginContext } from "../plugin.ts";

export function defaultStorageClass({ list }: PluginContext): AdmissionPlugin {
  return {
    name: "DefaultStorageClass",
    operations: ["CREATE"],
    matches: forResource({ group: "", resource: "persistentvolumeclaims" }),
    admit({ object }) {
      const { metadata, spec } = object as Draft<PersistentVolumeClaim>;
      // An empty name is an explicit request for a volume without a class.
      const hasClass =
        spec?.storageClassName !== undefined || metadata.annotations?.[betaClassAnnotation] !== undefined;
      if (spec === undefined || hasClass) return;
      const classes = list({ group: "storage.k8s.io", resource: "storageclasses" }, "");
      const newest = defaultStorageClassOf(classes);
      if (newest) spec.storageClassName = newest.metadata.name!;
    },
  };
}

export const betaClassAnnotation = "volume.beta.kubernetes.io/storage-class";
const ingressResource: ResourceName = { group: "networking.k8s.io", resource: "ingresses" };

export function defaultIngressClass({ list }: PluginContext): AdmissionPlugin {
  return {
    name: "DefaultIngressClass",
    operations: ["CREATE"],
    matches: forResource(ingressResource),
    admit({ object }) {
      const { metadata, spec } = object as Draft<Ingress>;
      if (spec === undefined || spec.ingressClassName !== undefined) return;
      if (metadata.annotations?.["kubernetes.io/ingress.class"] !== undefined) return;
      const classes = list({ group: "networking.k8s.io", resource: "ingressclasses" }, "");
      const newest = defaultClassOf(classes, "ingressclass.kubernetes.io/is-default-class");
      if (newest) spec.ingressClassName = newest.metadata.name!;
    },
  };
}
