/**
 * What the API server guarantees about the objects that it returns, beyond the fields that upstream marks as required.
 * `test/conformance/kinds/lifecycle.test.ts` tries to break each guarantee.
 *
 * `status` stays optional, because for most kinds a write to the status subresource can remove it.
 */
import type { ResourceDefinition } from "#api/index.ts";

/** The types in `src/api/meta/object.ts` that narrow a spec, and the fields that they require. */
const specFields = { WithReplicas: "spec.replicas", WithPodSpec: "spec.template.spec" };

/** The kinds whose `spec` is defaulted or required by validation, and the types that narrow it. */
export const guaranteedSpecs: Readonly<Record<string, readonly (keyof typeof specFields)[]>> = {
  APIService: [],
  CronJob: [],
  DaemonSet: ["WithPodSpec"],
  Deployment: ["WithReplicas", "WithPodSpec"],
  FlowSchema: [],
  HorizontalPodAutoscaler: [],
  Ingress: [],
  Job: ["WithPodSpec"],
  NetworkPolicy: [],
  PersistentVolume: [],
  PersistentVolumeClaim: [],
  Pod: [],
  PriorityLevelConfiguration: [],
  ReplicaSet: ["WithReplicas", "WithPodSpec"],
  Service: [],
  StatefulSet: ["WithReplicas", "WithPodSpec"],
  StorageVersionMigration: [],
};

/** Returns dotted paths. */
export function guaranteedFieldsOf({ kind, namespaced }: ResourceDefinition): readonly string[] {
  const narrowings = guaranteedSpecs[kind];
  return [
    "metadata.name",
    "metadata.uid",
    ...(namespaced ? ["metadata.namespace"] : []),
    ...(narrowings ? ["spec", ...narrowings.map((name) => specFields[name])] : []),
  ];
}
