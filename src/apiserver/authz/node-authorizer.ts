/**
 * Upstream's Node authorizer: a kubelet can access its own Node and Lease, its pods, and the objects that they
 * reference. RBAC rules cannot express that. The NodeRestriction admission plugin checks the content of its writes.
 *
 * @see k8s.io/kubernetes/plugin/pkg/auth/authorizer/node
 */
import { nodeLeaseNamespace } from "#api/kubun/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { UserInfo } from "../types.ts";
import type { Attributes, ResourceAttributes } from "./attributes.ts";
import type { AuthorizerMode, AuthorizationDecision } from "./authorizer.ts";
import { nodePolicyRules } from "./bootstrap-policy.ts";
import { ruleAllowsResourceName, matchesPath, matchesResource } from "./rule-match.ts";

/** Relations between nodes and objects. */
export interface NodeAuthorizerGraph {
  /** Returns whether a pod on the node refers to the object. */
  refers(
    node: string,
    to: { readonly plural: PodReferencedResource; readonly namespace: string; readonly name: string },
  ): boolean;
  isOnNode(node: string, pod: { readonly namespace: string; readonly name: string }): boolean;
}

export type PodReferencedResource =
  | "configmaps"
  | "persistentvolumeclaims"
  | "persistentvolumes"
  | "podcertificaterequests"
  | "resourceclaims"
  | "resourceslices"
  | "secrets"
  | "serviceaccounts"
  | "volumeattachments";

/** Returns the node's name, or undefined for other users. */
export function nodeNameOf({ username, groups }: UserInfo): string | undefined {
  return groups.includes("system:nodes") ? /^system:node:(.+)$/.exec(username)?.[1] : undefined;
}

/** Reports whether the user is a server's kubelet. No certificate can carry this group. */
export const isServerKubelet = ({ groups }: UserInfo): boolean => groups.includes("kubun:servers");

export function createNodeAuthorizer(relations: NodeAuthorizerGraph): AuthorizerMode {
  return {
    authorize(user, attributes) {
      const node = nodeNameOf(user);
      if (node === undefined) return undefined;
      const answer = attributes.type === "path" ? undefined : check(relations, node, attributes);
      return typeof answer === "string" ? { allowed: false, reason: answer } : (answer ?? byRules(attributes));
    },
    rulesFor(user) {
      if (nodeNameOf(user) === undefined) return undefined;
      const problems = ["node authorizer does not support user rule resolution"];
      return { resourceRules: [], nonResourceRules: [], problems };
    },
  };
}

function byRules(attributes: Attributes): AuthorizationDecision {
  const allows = (rule: PolicyRule): boolean =>
    attributes.type === "path"
      ? matchesPath(rule, attributes.verb, attributes.path)
      : matchesResource(rule, attributes) && ruleAllowsResourceName(rule, attributes.name);
  return { allowed: nodePolicyRules.some(allows), reason: "" };
}

const allowed: AuthorizationDecision = { allowed: true, reason: "" };

/** Returns a decision, a denial reason, or undefined to defer to `nodePolicyRules`. */
type Check = (
  relations: NodeAuthorizerGraph,
  node: string,
  attributes: ResourceAttributes,
) => AuthorizationDecision | string | undefined;

const check: Check = (relations, node, attributes) => {
  const [plural = ""] = attributes.resource.split("/", 1);
  return checks[attributes.group === "" ? plural : `${plural}.${attributes.group}`]?.(relations, node, attributes);
};

const subresourceOf = ({ resource }: ResourceAttributes): string =>
  resource.slice(resource.indexOf("/") + 1 || resource.length);

const readVerbs: ReadonlySet<string> = new Set(["get", "list", "watch"]);

const readReferred =
  (plural: PodReferencedResource): Check =>
  (relations, node, attributes) => {
    if (!readVerbs.has(attributes.verb)) return "can only read resources of this type";
    if (subresourceOf(attributes) !== "") return "cannot read subresource";
    if (attributes.namespace === "") return "can only read namespaced object of this type";
    return related(relations, node, plural, attributes);
  };

const getReferred =
  (plural: PodReferencedResource): Check =>
  (relations, node, attributes) => {
    if (attributes.verb !== "get") return "can only get individual resources of this type";
    if (subresourceOf(attributes) !== "") return "cannot get subresource";
    return related(relations, node, plural, attributes);
  };

function related(
  relations: NodeAuthorizerGraph,
  node: string,
  plural: PodReferencedResource,
  { namespace, name }: ResourceAttributes,
): AuthorizationDecision | string {
  if (name === "") return "No Object name found";
  return relations.refers(node, { plural, namespace, name }) ? allowed : noRelation(node);
}

const noRelation = (node: string): string => `no relationship found between node '${node}' and this object`;

/** Upstream's kubelet may only get PVCs, and polls them. kubun's watches them, so that volumes expand immediately. */
const checkClaim: Check = (relations, node, attributes) => {
  if (subresourceOf(attributes) !== "status")
    return readReferred("persistentvolumeclaims")(relations, node, attributes);
  if (attributes.verb !== "update" && attributes.verb !== "patch") return "can only update status";
  return related(relations, node, "persistentvolumeclaims", attributes);
};

const checkToken: Check = (relations, node, attributes) => {
  if (subresourceOf(attributes) === "" && attributes.verb === "get") {
    return related(relations, node, "serviceaccounts", attributes);
  }
  if (attributes.verb !== "create" || attributes.name === "") {
    return "can only create tokens for individual service accounts";
  }
  if (subresourceOf(attributes) !== "token") return "can only create token subresource of service account";
  return related(relations, node, "serviceaccounts", attributes);
};

const leaseVerbs: ReadonlySet<string> = new Set(["get", "create", "update", "patch", "delete"]);

const checkLease: Check = (_relations, node, { verb, namespace, name }) => {
  if (!leaseVerbs.has(verb)) return "can only get, create, update, patch, or delete a node lease";
  if (namespace !== nodeLeaseNamespace) {
    return `can only access leases in the ${JSON.stringify(nodeLeaseNamespace)} system namespace`;
  }
  // A create request has no name in its path, so NodeRestriction checks it.
  if (verb !== "create" && name !== node) return "can only access node lease with the same name as the requesting node";
  return allowed;
};

const ownNamed =
  (verbs: ReadonlySet<string>, what: string): Check =>
  (_relations, node, attributes) => {
    if (subresourceOf(attributes) !== "") return `cannot authorize ${what} subresources`;
    if (!verbs.has(attributes.verb)) return `can only ${[...verbs].join(", ")} a ${what}`;
    if (attributes.verb !== "create" && attributes.name !== node) {
      return `can only access ${what} with the same name as the requesting node`;
    }
    return allowed;
  };

const checkNode: Check = (_relations, node, attributes) => {
  const { verb, name } = attributes;
  const subresource = subresourceOf(attributes);
  if (subresource !== "" && subresource !== "status") return undefined;
  if (subresource === "" && verb === "create") return allowed;
  const isKnown = readVerbs.has(verb) ? subresource === "" : verb === "update" || verb === "patch";
  if (!isKnown) return undefined;
  if (name === node) return allowed;
  const which = name === "" ? "all nodes" : `node '${name}'`;
  return `node '${node}' cannot ${readVerbs.has(verb) ? "read" : verb} ${which}, only its own Node object`;
};

const checkPod: Check = (relations, node, attributes) => {
  const { verb, namespace, name, fields } = attributes;
  if (subresourceOf(attributes) !== "") return undefined;
  if (verb === "get") return relations.isOnNode(node, { namespace, name }) ? allowed : noRelation(node);
  if (verb !== "list" && verb !== "watch") return undefined;
  if (fields?.["spec.nodeName"] === node) return allowed;
  if (name !== "" && relations.isOnNode(node, { namespace, name })) return allowed;
  return `can only list/watch pods with spec.nodeName field selector`;
};

const sliceVerbs: ReadonlySet<string> = new Set(["get", "update", "patch", "delete"]);

/** Drivers on the node publish slices, and the kubelet deletes those of removed drivers. */
const checkSlice: Check = (relations, node, attributes) => {
  const { verb, fields } = attributes;
  if (subresourceOf(attributes) !== "") return "cannot authorize ResourceSlice subresources";
  // NodeRestriction checks the node name in the slice.
  if (verb === "create") return allowed;
  if (sliceVerbs.has(verb)) return related(relations, node, "resourceslices", attributes);
  if (fields?.["spec.nodeName"] === node) return allowed;
  return "can only list/watch/deletecollection resourceslices with nodeName field selector";
};

/** NodeRestriction checks the content of a new request. */
const checkPodCertificateRequest: Check = (relations, node, attributes) => {
  const { verb, fields } = attributes;
  if (subresourceOf(attributes) !== "") return "nodes may not access the status subresource of PodCertificateRequests";
  if (verb === "create") return allowed;
  if (verb === "get") return related(relations, node, "podcertificaterequests", attributes);
  if (verb !== "list" && verb !== "watch") return `nodes may not ${verb} podcertificaterequests`;
  return fields?.["spec.nodeName"] === node
    ? allowed
    : "can only list/watch podcertificaterequests with nodeName field selector";
};

/**
 * The built-in image registry requires permission on all ClusterImages. A node has permission only on individual
 * ClusterImages, whose owner NodeRestriction checks. A node therefore cannot use the registry.
 */
const checkClusterImage: Check = (_relations, _node, { verb, name }) => {
  const isOnAll = name === "" && ["get", "update", "delete"].includes(verb);
  return isOnAll ? 'nodes cannot use the registry; run "agent image load" on the node instead' : undefined;
};

const csiNodeVerbs: ReadonlySet<string> = new Set(["get", "create", "update", "patch", "delete"]);
const inventoryVerbs: ReadonlySet<string> = new Set(["get", "create", "update"]);

const checks = lookupTable<Check>({
  "clusterimages.kubun.dev": checkClusterImage,
  configmaps: readReferred("configmaps"),
  "csinodes.storage.k8s.io": ownNamed(csiNodeVerbs, "CSINode"),
  "leases.coordination.k8s.io": checkLease,
  "localvolumeinventories.kubun.dev": ownNamed(inventoryVerbs, "LocalVolumeInventory"),
  nodes: checkNode,
  persistentvolumeclaims: checkClaim,
  persistentvolumes: getReferred("persistentvolumes"),
  "podcertificaterequests.certificates.k8s.io": checkPodCertificateRequest,
  pods: checkPod,
  "resourceclaims.resource.k8s.io": getReferred("resourceclaims"),
  "resourceslices.resource.k8s.io": checkSlice,
  secrets: readReferred("secrets"),
  serviceaccounts: checkToken,
  "volumeattachments.storage.k8s.io": getReferred("volumeattachments"),
});
