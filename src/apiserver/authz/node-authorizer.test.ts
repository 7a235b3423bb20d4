import { expect, test } from "bun:test";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import type { Attributes } from "./attributes.ts";
import { createNodeAuthorizer } from "./node-authorizer.ts";
import { createProxyAuthorizer } from "./node-references.ts";
import { podReferences } from "./pod-references.ts";

const kubelet = { username: "system:node:n1", groups: ["system:nodes"] };
const verbs = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

/** `target` is `RESOURCE[.GROUP] [NAMESPACE/NAME [SELECTED_NODE]]`. */
function attributesOf(verb: string, target: string): Attributes {
  const [kind = "", key = "/", node] = target.split(" ");
  const [resource = "", ...group] = kind.split(".");
  const [namespace = "", name = ""] = key.split("/");
  return {
    type: "resource",
    verb,
    resource,
    group: group.join("."),
    namespace,
    name,
    ...(node ? { fields: { "spec.nodeName": node } } : {}),
  };
}

/** The node's pods use the objects of `resource` that are named `used`, except in the namespace `other`. */
function authorizerFor(resource: string) {
  const isUsed = (node: string, key: { namespace: string; name: string }) =>
    node === "n1" && key.namespace !== "other" && key.name === "used";
  return createNodeAuthorizer({ refers: (node, to) => to.plural === resource && isUsed(node, to), isOnNode: isUsed });
}
const decide = async (verb: string, target: string) =>
  (await authorizerFor(target.split(/[ ./]/)[0]!).authorize(kubelet, attributesOf(verb, target)))!;
const unrelated = "no relationship found between node 'n1' and this object";

test.each([
  ...["secrets", "configmaps", "persistentvolumeclaims"].flatMap((plural): [string, string, string][] => [
    [`${plural} a/used`, "get list watch", "can only read resources of this type"],
    [`${plural} a/x`, "", unrelated],
    [`${plural} other/used`, "", unrelated],
    [`${plural} a/`, "", "No Object name found"],
    [`${plural} /used`, "", "can only read namespaced object of this type"],
    [`${plural}/x a/used`, "", "cannot read subresource"],
  ]),
  ...["persistentvolumes", "resourceclaims.resource.k8s.io", "volumeattachments.storage.k8s.io"].flatMap(
    (kind): [string, string, string][] => [
      [`${kind} /used`, "get", "can only get individual resources of this type"],
      [`${kind} /x`, "", unrelated],
    ],
  ),
  ["persistentvolumes/status /used", "", "cannot get subresource"],
  ["persistentvolumeclaims/status a/used", "update patch", "can only update status"],
  ["persistentvolumeclaims/status a/x", "", unrelated],
  ["serviceaccounts a/used", "get", "can only create token subresource of service account"],
  ["serviceaccounts a/x", "", unrelated],
  ["serviceaccounts/token a/used", "create", "can only create tokens for individual service accounts"],
  ["serviceaccounts/token a/x", "", unrelated],
  [
    "leases.coordination.k8s.io kube-node-lease/n1",
    "get create update patch delete",
    "can only get, create, update, patch, or delete a node lease",
  ],
  [
    "leases.coordination.k8s.io kube-node-lease/n2",
    "create",
    "can only access node lease with the same name as the requesting node",
  ],
  ["leases.coordination.k8s.io kube-system/n1", "", 'can only access leases in the "kube-node-lease" system namespace'],
  [
    "csinodes.storage.k8s.io /n1",
    "get create update patch delete",
    "can only get, create, update, patch, delete a CSINode",
  ],
  ["csinodes.storage.k8s.io /n2", "create", "can only access CSINode with the same name as the requesting node"],
  ["csinodes/status.storage.k8s.io /n1", "", "cannot authorize CSINode subresources"],
  ["localvolumeinventories.kubun.dev /n1", "get create update", "can only get, create, update a LocalVolumeInventory"],
  ["localvolumeinventories.kubun.dev /n2", "create", ""],
  ["nodes /n1", "get list watch create update patch", ""],
  ["nodes /n2", "create", "node 'n1' cannot patch node 'n2', only its own Node object"],
  ["nodes", "create", "node 'n1' cannot read all nodes, only its own Node object"],
  ["nodes/status /n1", "update patch", ""],
  ["nodes/status /n2", "", "node 'n1' cannot update node 'n2', only its own Node object"],
  ["nodes/proxy /n1", "", ""],
  ["nodes/images /n2", "get", ""],
  ["pods a/used", "get list watch create delete", ""],
  ["pods a/x", "create delete", unrelated],
  ["pods / n1", "list watch create delete", ""],
  ["pods / n2", "create delete", "can only list/watch pods with spec.nodeName field selector"],
  ["pods/status a/used", "update patch", ""],
  ["pods/exec a/used", "", ""],
  ["resourceslices.resource.k8s.io /used", "get create update patch delete", ""],
  ["resourceslices.resource.k8s.io /x n1", "list watch create deletecollection", unrelated],
  [
    "resourceslices.resource.k8s.io / n2",
    "create",
    "can only list/watch/deletecollection resourceslices with nodeName field selector",
  ],
  ["resourceslices/x.resource.k8s.io /used n1", "", "cannot authorize ResourceSlice subresources"],
  [
    "podcertificaterequests.certificates.k8s.io / n1",
    "list watch create",
    "nodes may not update podcertificaterequests",
  ],
  ["podcertificaterequests.certificates.k8s.io a/used", "get create", ""],
  ["podcertificaterequests.certificates.k8s.io / n2", "create", ""],
  [
    "podcertificaterequests.certificates.k8s.io",
    "create",
    "can only list/watch podcertificaterequests with nodeName field selector",
  ],
  [
    "podcertificaterequests/status.certificates.k8s.io / n1",
    "",
    "nodes may not access the status subresource of PodCertificateRequests",
  ],
  [
    "clusterimages.kubun.dev",
    "list watch create",
    'nodes cannot use the registry; run "agent image load" on the node instead',
  ],
  ["clusterimages.kubun.dev /x", "get list watch create update delete", ""],
  ["services", "get list watch", ""],
  ["secrets.example.com a/used", "", ""],
])("on %s, a kubelet is allowed the verbs %p", async (target, granted, oneReason) => {
  const decisions = await Promise.all(verbs.map((verb) => decide(verb, target)));
  expect(verbs.filter((_, index) => decisions[index]!.allowed).join(" ")).toBe(granted);
  expect(decisions.map(({ reason }) => reason)).toContain(oneReason);
});

test("the node authorizer grants no non-resource URLs, and cannot list rules", () => {
  expect(authorizerFor("").authorize(kubelet, { type: "path", verb: "get", path: "/metrics" })).toEqual({
    allowed: false,
    reason: "",
  });
  expect(authorizerFor("").rulesFor(kubelet, "")).toEqual({
    resourceRules: [],
    nonResourceRules: [],
    problems: ["node authorizer does not support user rule resolution"],
  });
});

test.each([
  { ...kubelet, groups: [] },
  { ...kubelet, username: "oidc:system:node:n1" },
  { ...kubelet, username: "system:node:" },
])("the user %j is not authorized as a node", (user) => {
  expect(authorizerFor("").authorize(user, attributesOf("get", "services"))).toBeUndefined();
  expect(authorizerFor("").rulesFor(user, "")).toBeUndefined();
});

test.each([
  ["system:kube-proxy", "secrets a/Secret", "get list watch"],
  ["system:kube-proxy", "configmaps a/ConfigMap", "get list watch"],
  ["system:kube-proxy", "secrets a/ConfigMap", ""],
  ["system:kube-proxy", "secrets /Secret", ""],
  ["system:kube-proxy", "secrets a/", ""],
  ["system:kube-proxy", "secrets.example.com a/Secret", ""],
  ["system:kube-proxy", "pods a/Secret", ""],
  ["jane", "secrets a/Secret", ""],
])("through object references, %s may access %s with the verbs %p", (username, target, granted) => {
  const authorizer = createProxyAuthorizer(({ kind, name }) => name === kind || name === "");
  for (const verb of verbs)
    expect(authorizer.authorize({ username, groups: [] }, attributesOf(verb, target))).toEqual(
      granted.split(" ").includes(verb) ? { allowed: true, reason: "" } : undefined,
    );
});

const x = { name: "x" };
test.each<[Partial<PodSpec>, string]>([
  [{ serviceAccountName: "x" }, "serviceaccounts/x"],
  [{ imagePullSecrets: [x, {}] }, "secrets/x"],
  [{ initContainers: [{ name: "c", envFrom: [{ secretRef: x }] }] }, "secrets/x"],
  [{ ephemeralContainers: [{ name: "c", envFrom: [{ configMapRef: x }] }] }, "configmaps/x"],
  [
    { containers: [{ name: "c", env: [x, { name: "e", valueFrom: { secretKeyRef: { ...x, key: "k" } } }] }] },
    "secrets/x",
  ],
  [
    { containers: [{ name: "c", env: [{ name: "e", valueFrom: { configMapKeyRef: { ...x, key: "k" } } }] }] },
    "configmaps/x",
  ],
  [{ volumes: [{ name: "v", configMap: x, secret: undefined }] }, "configmaps/x"],
  [{ volumes: [{ name: "v", secret: { secretName: "x" } }] }, "secrets/x"],
  [{ volumes: [{ name: "v", flexVolume: { driver: "d", secretRef: x } }] }, "secrets/x"],
  [{ volumes: [{ name: "v", csi: { driver: "d", nodePublishSecretRef: x } }] }, "secrets/x"],
  [{ volumes: [{ name: "v", projected: { sources: [{ secret: x }] } }] }, "secrets/x"],
  [{ volumes: [{ name: "v", projected: { sources: [{ configMap: x }] } }] }, "configmaps/x"],
  [{ volumes: [{ name: "v", persistentVolumeClaim: { claimName: "x" } }] }, "persistentvolumeclaims/x"],
  [{ volumes: [{ name: "v", ephemeral: {} }] }, "persistentvolumeclaims/web-v"],
  [{ resourceClaims: [{ name: "c", resourceClaimName: "x" }] }, "resourceclaims/x"],
])("a pod with %j references %s", (spec, expected) => {
  const references = podReferences({ metadata: { name: "web" }, spec, status: {} } as Pod);
  expect(
    Object.entries(references).flatMap(([plural, names]) => [...names].map((name) => `${plural}/${name}`)),
  ).toEqual([expected]);
});

test("a pod references the ResourceClaims that were generated for it", () => {
  const status = {
    resourceClaimStatuses: [{ name: "c", resourceClaimName: "x" }],
    extendedResourceClaimStatus: { resourceClaimName: "y", requestMappings: [] },
  };
  expect(podReferences({ metadata: {}, spec: { containers: [] }, status }).resourceclaims).toEqual(new Set(["x", "y"]));
});
