/**
 * NodeRestriction: checks the content of a kubelet's writes, which the node authorizer cannot see. A kubelet can write
 * only its own Node, Lease and pods, and nothing that would expand its permissions or attract workloads to its node.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/noderestriction
 */
import {
  type ApiError,
  type ClusterImage,
  clusterImages,
  type Draft,
  forbidden,
  imageNamespaceOf,
  imageRepositoryOf,
  type KubeObject,
  mirrorAnnotation,
  notFound,
  pinnedDigestOf,
  readRequestedCertificate,
  semanticallyEqual,
  serverLabel,
  unclaimedImagePrefix,
  workerImagePrefix,
} from "#api/index.ts";
import { selfCordonedAnnotation } from "#api/kubun/index.ts";
import type { CertificateSigningRequest, PodCertificateRequest } from "#api/types/certificates.v1.ts";
import type { Node, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import type { ResourceSlice } from "#api/types/resource.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import { workerNameOf } from "../../authn/worker-group.ts";
import { isServerKubelet, nodeNameOf } from "../../authz/node-authorizer.ts";
import { podReferences } from "../../authz/pod-references.ts";
import type { UserInfo } from "../../types.ts";
import { type ObjectKey, resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

type Check = (request: AdmissionRequest, node: string, context: PluginContext) => string | undefined;

export function nodeRestriction(context: PluginContext): AdmissionPlugin {
  return {
    name: "NodeRestriction",
    operations: ["CREATE", "UPDATE", "DELETE"],
    matches: ({ user }) =>
      nodeNameOf(user) !== undefined || isNamelessNode(user) || workerNameOf(user.groups) !== undefined,
    validate(request) {
      const { definition, name, user } = request;
      if (isNamelessNode(user))
        throw refusal(request, name, `could not determine node from user ${quoted(user.username)}`);
      const node = nodeNameOf(user);
      const check = node === undefined ? undefined : checks[keyOf(definition)];
      const problem = check?.(request, node!, context) ?? finalizerProblem(request);
      if (problem !== undefined) throw refusal(request, name, problem);
    },
  };
}

const isNamelessNode = ({ username, groups }: UserInfo): boolean =>
  username === "system:node:" && groups.includes("system:nodes");

/**
 * Restricts the finalizers that a kubelet may set. A finalizer on the kubelet's own Node would keep a worker's
 * certificates valid after `kubectl delete node`. A finalizer on other objects would block the replacement of a pod or
 * the deletion of a namespace.
 */
function finalizerProblem({ object, old, user }: AdmissionRequest): string | undefined {
  if (object === undefined || isServerKubelet(user)) return undefined;
  const isSame = semanticallyEqual(object.metadata?.finalizers ?? [], old?.metadata.finalizers ?? []);
  return isSame ? undefined : "a worker cannot change finalizers";
}

function refusal({ definition }: AdmissionRequest, name: string, why: string): ApiError {
  return forbidden(resourceName(definition), name, why);
}

const keyOf = ({ group, plural }: { readonly group: string; readonly plural: string }): string =>
  group === "" ? plural : `${plural}.${group}`;

const quoted = (text: string): string => JSON.stringify(text);

const checkPod: Check = (request, node, context) => {
  const { subresource, operation } = request;
  if (subresource === "" && operation === "CREATE")
    return mirrorPodProblem(request.object as Draft<Pod>, node, context);
  if (subresource === "" && operation === "DELETE") {
    const on = (request.old as Draft<Pod>).spec?.nodeName ?? "";
    return on === node ? undefined : `node ${quoted(node)} can only delete pods with spec.nodeName set to itself`;
  }
  if (subresource === "status") return podStatusProblem(request, node);
  if (subresource === "eviction") {
    const { namespace, name } = request;
    const pod = context.get({ group: "", resource: "pods" }, { namespace, name }) as Draft<Pod> | undefined;
    if (pod === undefined) throw notFound({ group: "", resource: "pods" }, name);
    return pod.spec?.nodeName === node
      ? undefined
      : `node ${quoted(node)} can only evict pods with spec.nodeName set to itself`;
  }
  return `unexpected operation ${quoted(operation)}`;
};

/**
 * A mirror pod must not reference Secrets or other objects, because a kubelet can read everything that its pods
 * reference.
 */
function mirrorPodProblem(pod: Draft<Pod>, node: string, { get }: PluginContext): string | undefined {
  const { metadata, spec } = pod;
  if (metadata.annotations?.[mirrorAnnotation] === undefined) {
    return `pod does not have ${quoted(mirrorAnnotation)} annotation, node ${quoted(node)} can only create mirror pods`;
  }
  if (spec?.nodeName !== node) return `node ${quoted(node)} can only create pods with spec.nodeName set to itself`;
  const [owner, ...more] = metadata.ownerReferences ?? [];
  const can = `node ${quoted(node)} can only create pods with`;
  if (more.length > 0) return `${can} a single owner reference set to itself`;
  if (owner?.apiVersion !== "v1" || owner.kind !== "Node" || owner.name !== node) {
    return `${can} an owner reference set to itself`;
  }
  if (owner.controller === undefined || !owner.controller) return `${can} a controller reference to itself`;
  if (owner.blockOwnerDeletion) return `node ${quoted(node)} must not set blockOwnerDeletion on an owner reference`;
  const own = get({ group: "", resource: "nodes" }, { namespace: "", name: node });
  if (own?.metadata.uid !== owner.uid) return `${can} an owner reference set to its own UID`;
  if (spec.serviceAccountName) return `node ${quoted(node)} can not create pods that reference a service account`;
  const refersTo = referredKind(pod);
  return refersTo ? `node ${quoted(node)} can not create pods that reference ${refersTo}` : undefined;
}

function referredKind(pod: Draft<Pod>): string | undefined {
  const references = podReferences(pod);
  const plurals = ["secrets", "configmaps", "persistentvolumeclaims", "resourceclaims"] as const;
  const found = plurals.find((plural) => references[plural].size > 0);
  if (found !== undefined) return found;
  if (pod.spec?.resourceClaims?.length) return "resourceclaims";
  if (pod.spec?.volumes?.some(({ csi }) => csi)) return "csidrivers";
  const sources = (pod.spec?.volumes ?? []).flatMap(({ projected }) => projected?.sources ?? []);
  if (sources.some(({ podCertificate }) => podCertificate)) return "podcertificates";
  if (sources.some(({ clusterTrustBundle }) => clusterTrustBundle)) return "clustertrustbundles";
  return sources.some(({ serviceAccountToken }) => serviceAccountToken) ? "service account tokens" : undefined;
}

function podStatusProblem({ object, old }: AdmissionRequest, node: string): string | undefined {
  if ((old as Draft<Pod>).spec?.nodeName !== node) {
    return `node ${quoted(node)} can only update pod status for pods with spec.nodeName set to itself`;
  }
  if (!semanticallyEqual(object!.metadata.labels ?? {}, old!.metadata.labels ?? {}, "labels")) {
    return `node ${quoted(node)} cannot update labels through pod status`;
  }
  // Annotations hold backup hooks and container options. If a kubelet could change them, a later restore would apply
  // its changes on another node.
  if (!semanticallyEqual(object!.metadata.annotations ?? {}, old!.metadata.annotations ?? {}, "annotations")) {
    return `node ${quoted(node)} cannot update annotations through pod status`;
  }
  const claims = ({ status }: Draft<Pod>) => [
    status?.resourceClaimStatuses ?? [],
    status?.extendedResourceClaimStatus ?? null,
  ];
  return semanticallyEqual(claims(object as Draft<Pod>), claims(old as Draft<Pod>))
    ? undefined
    : `node ${quoted(node)} cannot update resource claim statuses`;
}

const checkNode: Check = ({ operation, subresource, object, old, name, user }, node) => {
  if (operation === "DELETE") return `node ${quoted(node)} is not allowed to delete nodes`;
  if (name !== node) return `node ${quoted(node)} is not allowed to modify node ${quoted(name)}`;
  const next = object as Draft<Node>;
  if (
    next.spec?.configSource &&
    !semanticallyEqual(next.spec.configSource, (old as Draft<Node> | undefined)?.spec?.configSource)
  ) {
    return `node ${quoted(node)} is not allowed to ${old ? "update configSource to a new non-nil configSource" : "create pods with a non-nil configSource"}`;
  }
  if (
    subresource === "" &&
    old !== undefined &&
    !semanticallyEqual(next.spec?.taints ?? [], (old as Draft<Node>).spec?.taints ?? [])
  ) {
    return `node ${quoted(node)} is not allowed to modify taints`;
  }
  if ((old as Draft<Node> | undefined)?.spec?.unschedulable && !next.spec?.unschedulable) {
    return `node ${quoted(node)} cannot uncordon itself`;
  }
  const isMarked = (each?: KubeObject) => each?.metadata.annotations?.[selfCordonedAnnotation] !== undefined;
  const cordons = old !== undefined && !(old as Draft<Node>).spec?.unschedulable && next.spec?.unschedulable;
  if (isMarked(next) && !isMarked(old) && !cordons) {
    return `node ${quoted(node)} can set ${selfCordonedAnnotation} only when it cordons itself`;
  }
  // Other nodes route all traffic for the pod CIDR to this node.
  if (!semanticallyEqual(next.spec?.podCIDRs ?? [], (old as Draft<Node> | undefined)?.spec?.podCIDRs ?? [])) {
    return `node ${quoted(node)} is not allowed to modify podCIDR`;
  }
  if (!semanticallyEqual(next.metadata.ownerReferences ?? [], old?.metadata.ownerReferences ?? [])) {
    return `node ${quoted(node)} is not allowed to modify ownerReferences`;
  }
  // Local volumes have node affinity to this label. A kubelet that set it to another node's name would attract that
  // node's pods, and could then read their Secrets.
  const hostname = next.metadata.labels?.[hostnameLabel];
  if (hostname !== undefined && hostname !== node && hostname !== old?.metadata.labels?.[hostnameLabel]) {
    return `node ${quoted(node)} can only set the label ${hostnameLabel} to its own name`;
  }
  const changed = changedLabels(next, old).filter((label) => !mayLabel(label, user));
  if (changed.length === 0) return undefined;
  const verb = old === undefined ? "set" : "modify";
  return `is not allowed to ${verb} the following labels: ${changed.join(", ")}`;
};

function changedLabels(next: KubeObject, old: KubeObject | undefined): string[] {
  const after = next.metadata.labels ?? {};
  const before = old?.metadata.labels ?? {};
  return [...new Set([...Object.keys(after), ...Object.keys(before)])]
    .filter((key) => after[key] !== before[key])
    .sort();
}

const hostnameLabel = "kubernetes.io/hostname";

const ownLabels: ReadonlySet<string> = new Set([
  "beta.kubernetes.io/arch",
  "beta.kubernetes.io/instance-type",
  "beta.kubernetes.io/os",
  "failure-domain.beta.kubernetes.io/region",
  "failure-domain.beta.kubernetes.io/zone",
  "kubernetes.io/arch",
  hostnameLabel,
  "kubernetes.io/os",
  "node.kubernetes.io/instance-type",
  "topology.kubernetes.io/region",
  "topology.kubernetes.io/zone",
]);

/** Most labels under kubernetes.io and k8s.io are reserved for administrators, so that workloads can rely on them. */
function mayLabel(label: string, user: UserInfo): boolean {
  if (ownLabels.has(label)) return true;
  if (label === serverLabel) return isServerKubelet(user);
  const domain = label.includes("/") ? label.slice(0, label.indexOf("/")) : "";
  const isIn = (parent: string) => domain === parent || domain.endsWith(`.${parent}`);
  if (isIn("kubelet.kubernetes.io") || isIn("node.kubernetes.io")) return true;
  return !isIn("kubernetes.io") && !isIn("k8s.io");
}

const ownNamed =
  (what: string, isAllowedNamespace: (namespace: string) => boolean = () => true): Check =>
  ({ name, namespace }, node) => {
    if (!isAllowedNamespace(namespace)) {
      return `can only access leases in the "kube-node-lease" system namespace`;
    }
    return name === node ? undefined : `can only access ${what} with the same name as the requesting node`;
  };

/** Checked here because the authorizer cannot see the object in a `create` or the objects in a `deletecollection`. */
const checkSlice: Check = ({ operation, object, old }, node) => {
  if (operation !== "CREATE" && operation !== "DELETE") return undefined;
  const { spec } = (object ?? old) as Draft<ResourceSlice>;
  const verb = operation.toLowerCase();
  return spec.nodeName === node
    ? undefined
    : `can only ${verb} ResourceSlice with the same NodeName as the requesting node`;
};

/**
 * Every node trusts the image that a ClusterImage names. A worker therefore must not claim a name from a real registry,
 * or add a tag to a repository that contains another owner's image.
 */
const checkClusterImage: Check = ({ object, old, user }, node, { list }) => {
  if (isServerKubelet(user)) return undefined;
  const isOwn = ({ nodeName, nodeRole }: Draft<ClusterImage>["spec"]) => nodeName === node && nodeRole === "worker";
  const next = (object as Draft<ClusterImage> | undefined)?.spec;
  const before = (old as Draft<ClusterImage> | undefined)?.spec;
  if (before !== undefined && !isOwn(before)) return `the name belongs to node ${quoted(before.nodeName)}`;
  if (next === undefined) return undefined;
  if (!isOwn(next)) return `node ${quoted(node)} can only name itself, a worker`;
  const { reference } = next;
  if (!reference.startsWith(workerImagePrefix)) return `a worker can only share images below ${workerImagePrefix}`;
  if (reference.startsWith(unclaimedImagePrefix)) return `names below ${unclaimedImagePrefix} are reserved`;
  if (imageNamespaceOf(reference) !== undefined) return "a worker cannot share the images of a namespace";
  if (next.pushedDigest !== undefined || pinnedDigestOf(next) !== next.digest)
    return "a worker can only share images by their manifest digest or by a tag";
  if (reference === before?.reference) return undefined;
  const all = list({ group: clusterImages.group, resource: clusterImages.plural }, "") as readonly ClusterImage[];
  const repository = imageRepositoryOf(reference);
  const other = all.find(({ spec }) => !isOwn(spec) && imageRepositoryOf(spec.reference) === repository);
  return other && `the repository ${repository} belongs to node ${quoted(other.spec.nodeName)}`;
};

const expansionFields = ["allocatedResources", "allocatedResourceStatuses", "capacity", "conditions"];

/** A kubelet may only report volume expansion progress. Controllers own the phase and all other fields. */
const checkClaim: Check = ({ subresource, object, old }, node) => {
  if (subresource !== "status") return "may only update PVC status";
  const rest = (claim: KubeObject | undefined) => {
    const { metadata, spec, status } = (claim ?? { metadata: {} }) as Draft<PersistentVolumeClaim>;
    const others = Object.fromEntries(
      Object.entries(status ?? {}).filter(([field]) => !expansionFields.includes(field)),
    );
    return [metadata.labels, metadata.annotations, metadata.finalizers, metadata.ownerReferences, spec, others];
  };
  return semanticallyEqual(rest(object), rest(old))
    ? undefined
    : `node ${quoted(node)} is not allowed to update fields other than status.quantity and status.conditions`;
};

const kubeletSigners = ["kubernetes.io/kube-apiserver-client-kubelet", "kubernetes.io/kubelet-serving"];

const checkCertificateRequest: Check = ({ operation, subresource, object, user }) => {
  const { signerName, request } = (object as Draft<CertificateSigningRequest> | undefined)?.spec ?? {};
  if (operation !== "CREATE" || subresource !== "" || !kubeletSigners.includes(signerName ?? "")) return undefined;
  const isOwn = readRequestedCertificate(request ?? "")?.commonName === user.username;
  return isOwn ? undefined : `can only create a node CSR with CN=${user.username}`;
};

/** Signers trust the names in the request, so each must match a pod on this node. */
const checkPodCertificateRequest: Check = ({ operation, object, namespace }, node, { get }) => {
  if (operation !== "CREATE") return `unexpected operation ${quoted(operation)}`;
  const { spec } = object as Draft<PodCertificateRequest>;
  const find = (resource: string, key: ObjectKey) => get({ group: "", resource }, key);
  if (spec.nodeName !== node || find("nodes", { namespace: "", name: node })?.metadata.uid !== spec.nodeUID) {
    return `spec.nodeName and spec.nodeUID must be those of the requesting node ${quoted(node)}`;
  }
  const pod = find("pods", { namespace, name: spec.podName }) as Pod | undefined;
  const podName = quoted(`${namespace}/${spec.podName}`);
  if (pod?.metadata.uid !== spec.podUID || pod.spec?.nodeName !== node) {
    return `pod ${podName} with UID ${quoted(spec.podUID)} is not running on node ${quoted(node)}`;
  }
  if (pod.metadata.annotations?.[mirrorAnnotation] !== undefined) return `pod ${podName} is a mirror pod`;
  const account = find("serviceaccounts", { namespace, name: spec.serviceAccountName });
  if (pod.spec.serviceAccountName !== spec.serviceAccountName || account?.metadata.uid !== spec.serviceAccountUID) {
    return `spec.serviceAccountName and spec.serviceAccountUID must be those of pod ${podName}`;
  }
  const sources = (pod.spec.volumes ?? []).flatMap(({ projected }) => projected?.sources ?? []);
  return sources.some(({ podCertificate }) => podCertificate?.signerName === spec.signerName)
    ? undefined
    : `pod ${podName} does not mount a podCertificate projected volume for signer ${quoted(spec.signerName)}`;
};

const checks = lookupTable<Check>({
  "certificatesigningrequests.certificates.k8s.io": checkCertificateRequest,
  "clusterimages.kubun.dev": checkClusterImage,
  "csinodes.storage.k8s.io": ownNamed("CSINode"),
  "leases.coordination.k8s.io": ownNamed("node lease", (namespace) => namespace === "kube-node-lease"),
  "localvolumeinventories.kubun.dev": ownNamed("LocalVolumeInventory"),
  nodes: checkNode,
  persistentvolumeclaims: checkClaim,
  "podcertificaterequests.certificates.k8s.io": checkPodCertificateRequest,
  pods: checkPod,
  "resourceslices.resource.k8s.io": checkSlice,
});
