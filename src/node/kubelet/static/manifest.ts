/**
 * Converts a manifest file to a static pod, and a static pod to its mirror pod.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/config
 */
import {
  canonicalJson,
  decodeBody,
  type Draft,
  fenceTimeoutMsOf,
  fnv1a32,
  hasResourceClaims,
  invalid,
  kinds,
  mirrorAnnotation,
  validateForCreate,
  yamlMediaType,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { configSourceAnnotation, specOf } from "../pod/pod-spec.ts";
import { referencedObjectsOf } from "../volumes/configmaps-and-secrets.ts";

/**
 * The pod is named `<name>-<node>`. Its UID is a hash of the manifest, so a changed manifest is a different pod. Throws
 * if the file is not a valid pod, or if the pod needs the API.
 */
export function staticPodOf(bytes: Uint8Array, nodeName: string): Pod {
  const { object, problems } = decodeBody<Draft<Pod>>({ bytes, contentType: yamlMediaType, type: kinds.pods.type });
  if (object.kind !== "Pod") throw new Error("the file must have one object with apiVersion v1 and kind Pod");
  if (problems.length > 0) throw new Error(problems.join(", "));
  const { name, namespace = "default", labels, annotations } = object.metadata ?? {};
  if (!name) throw new Error("metadata.name is missing");
  const given = { name: `${name}-${nodeName}`, namespace, labels, annotations };
  // Hash before defaulting, because defaults may change with an upgrade.
  const uid = hashOf(canonicalJson([given, object.spec]));
  const spec = specOf(object);
  const own = { [configSourceAnnotation]: "file", "kubernetes.io/config.hash": uid };
  const pod: Pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...given, uid, annotations: { ...annotations, ...own } },
    // Taints never evict a static pod, so they must not delete its mirror pod either.
    spec: {
      ...spec,
      nodeName,
      tolerations: [...(spec.tolerations ?? []), { operator: "Exists", effect: "NoExecute" }],
    },
  };
  kinds.pods.defaults?.(pod);
  kinds.pods.prepareForCreate?.(pod, { nowMs: 0, username: "", groups: [] });
  const errors = validateForCreate(kinds.pods, pod);
  if (errors.length > 0) throw invalid({ group: "", kind: "Pod", name: given.name }, errors);
  const need = needOfApi(pod);
  if (need) throw new Error(`a static pod runs without the API, so it cannot have ${need}`);
  return pod;
}

/** Returns 32 hex digits. Only administrators write manifests, so the hash need not be collision resistant. */
const hashOf = (text: string): string =>
  [..."0123"]
    .map((seed) =>
      fnv1a32(seed + text)
        .toString(16)
        .padStart(8, "0"),
    )
    .join("");

const localVolumes = ["emptyDir", "hostPath", "downwardAPI", "projected", "image", "nfs"] as const;

function needOfApi(pod: Pod): string | undefined {
  const { serviceAccountName, runtimeClassName, volumes = [] } = specOf(pod);
  const [reference] = referencedObjectsOf(pod);
  if (reference) return `the ${reference.kind} ${reference.name}`;
  if (serviceAccountName) return "a service account";
  if (runtimeClassName) return "a runtime class";
  if (hasResourceClaims(pod)) return "resource claims";
  if (fenceTimeoutMsOf(pod) !== undefined) return "a fence";
  const other = volumes.find(
    (each) =>
      !localVolumes.some((type) => each[type]) || each.projected?.sources?.some(({ downwardAPI }) => !downwardAPI),
  );
  return other && `the volume ${other.name}`;
}

/** The Node owns the mirror pod, which is therefore deleted with the Node. */
export function mirrorPodOf({ metadata, spec }: Pod, node: Node): Draft<Pod> {
  const { name, namespace, labels, uid = "" } = metadata;
  const owner = {
    apiVersion: "v1",
    kind: "Node",
    name: node.metadata.name,
    uid: node.metadata.uid,
    controller: true,
  };
  const annotations = { ...metadata.annotations, [mirrorAnnotation]: uid };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace, labels, annotations, ownerReferences: [owner] },
    spec,
  };
}
