/** The admission plugins that require more permissions or proof than the request itself needs. */
import { describe, expect, test } from "bun:test";
import { clusterImages, kinds, pushedIndexesAnnotation, serviceTraffic } from "#api/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { createAuthorizer } from "#apiserver/authz/authorizer.ts";
import { newCsr } from "../../support/certificate-request.ts";
import {
  admitted,
  type PartialObject,
  stubKubunResource,
  rbacObjectsGranting,
  rule,
  type AdmissionTestSetup,
  type SeededObject,
  admissionResultOf,
  type AdmissionTestRequest,
} from "./harness.ts";

const master = { username: "root", groups: ["system:masters"] };
const collected = { finalizers: ["a"], ownerReferences: [{ uid: "a" }] };

describe("RBACEscalation", () => {
  const rbac = "rbac.authorization.k8s.io";
  const secrets = rule("get", "", "secrets");
  const role = { rules: [secrets] };
  const notHeld =
    'user "jane" (groups=["dev"]) is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}';
  const check = (write: AdmissionTestRequest & AdmissionTestSetup) =>
    admissionResultOf("RBACEscalation", { definition: kinds.roles, object: role, ...write });

  test.each<[string, AdmissionTestRequest & AdmissionTestSetup, string]>([
    ["an administrator", { user: master }, admitted],
    ["a user without its permissions", {}, `403 roles.${rbac} "x" is forbidden: ${notHeld}`],
    ["a user with its permissions", { stored: rbacObjectsGranting("shop", secrets) }, admitted],
    [
      "a user with its permissions elsewhere",
      { namespace: "other", stored: rbacObjectsGranting("shop", secrets) },
      notHeld,
    ],
    [
      "a namespace's user, cluster-wide",
      { definition: kinds.clusterRoles, stored: rbacObjectsGranting("shop", secrets) },
      notHeld,
    ],
    ["a user who may escalate", { stored: rbacObjectsGranting("shop", rule("escalate", rbac, "roles")) }, admitted],
    [
      "a user who may escalate it by name",
      { old: {}, stored: rbacObjectsGranting("shop", rule("escalate", rbac, "roles", "x")) },
      admitted,
    ],
    [
      "a user who may escalate it by name, as a new role",
      { stored: rbacObjectsGranting("shop", rule("escalate", rbac, "roles", "x")) },
      notHeld,
    ],
    [
      "a user who may escalate it by name, and applies it",
      { hasNameInPath: true, stored: rbacObjectsGranting("shop", rule("escalate", rbac, "roles", "x")) },
      admitted,
    ],
    [
      "a user with its permissions on the empty name",
      { stored: rbacObjectsGranting("shop", rule("get", "", "secrets", "")) },
      notHeld,
    ],
    ["the garbage collector", { old: { ...role, metadata: collected } }, admitted],
    ["a user who changes its labels", { old: { ...role, metadata: { labels: { a: "b" } } } }, notHeld],
    ["a user who adds rules", { old: {} }, notHeld],
  ])("allows or denies a role that is written by %s", async (_, write, why) => {
    expect(await check(write)).toEndWith(why);
  });

  test("lists each missing permission once, sorted", async () => {
    const path = { verbs: ["get"], nonResourceURLs: ["/a"] };
    const rules = [path, path, secrets, rule("list", "", "secrets"), secrets, rule("get", "", "pods", "a", "b")];
    expect(
      (await check({ object: { rules }, stored: rbacObjectsGranting("shop", rule("get", "", "pods", "a")) }))
        .split("\n")
        .slice(1),
    ).toEqual([
      '{APIGroups:[""], Resources:["pods"], ResourceNames:["b"], Verbs:["get"]}',
      '{APIGroups:[""], Resources:["secrets"], Verbs:["get" "list"]}',
      '{NonResourceURLs:["/a"], Verbs:["get"]}',
    ]);
  });

  test("denies a role that is too large to compare", async () => {
    const many = Array.from({ length: 700 }, (_, index) => `r${index}`);
    const object = { rules: [{ apiGroups: ["a"], resources: many, verbs: ["get"], resourceNames: many }, secrets] };
    expect(await check({ object, stored: rbacObjectsGranting("shop", rule("*", "a", "*")) })).toContain(
      "too many rights",
    );
    expect(await check({ object })).toEndWith("\nand more");
  });

  test.each(["object", "old"])("requires every permission if `%s` is aggregated", async (field) => {
    const holding = (...rules: PolicyRule[]) =>
      check({
        definition: kinds.clusterRoles,
        object: {},
        [field]: { aggregationRule: { clusterRoleSelectors: [{ matchLabels: { a: "b" } }] } },
        // RBAC would grant `escalate` to the holder of every permission, but a webhook can deny it.
        context: { authorizer: createAuthorizer(() => []) },
        stored: rbacObjectsGranting("cluster", ...rules),
      });
    const paths = { verbs: ["*"], nonResourceURLs: ["*"] };
    expect(await holding(rule("*", "*", "*"))).toStartWith("403");
    expect(await holding(rule("*", "*", "*"), paths)).toBe(admitted);
    expect(await holding(rule("*", "", "*"), rule("get", "*", "*"), paths)).toEndWith(
      "must have cluster-admin privileges to use the aggregationRule",
    );
  });

  test.each([
    ["shop", "Role", kinds.roles],
    ["shop", "ClusterRole", kinds.clusterRoles],
    ["cluster", "ClusterRole", kinds.clusterRoles],
  ] as const)(
    "a binding in the %s scope needs the %s's permissions, or the bind verb",
    async (scope, kind, definition) => {
      const write = {
        definition: scope === "shop" ? kinds.roleBindings : kinds.clusterRoleBindings,
        object: { roleRef: { kind, name: "reader" } },
      };
      const holding = (held: PolicyRule) =>
        check({ ...write, stored: [[definition, "reader", role], ...rbacObjectsGranting(scope, held)] });
      expect(await holding(secrets)).toBe(admitted);
      expect(await holding(rule("bind", rbac, definition.plural, "reader"))).toBe(admitted);
      expect(await holding(rule("bind", rbac, definition.plural, "x"))).toEndWith(notHeld);
      expect(await check(write)).toBe(`404 ${definition.plural}.${rbac} "reader" not found`);
    },
  );
});

describe("a signer", () => {
  const spec = { signerName: "a.io/b" };
  const may = (verb: string, name: string) =>
    rbacObjectsGranting("cluster", rule(verb, "certificates.k8s.io", "signers", name));
  const status = (next: object | undefined, old?: object) => ({
    definition: kinds.certificateSigningRequests,
    subresource: "status",
    object: { spec, status: next },
    old: { spec, status: old },
  });
  const podStatus = (next?: object, old?: object) => ({
    ...status(next, old),
    definition: kinds.podCertificateRequests,
  });
  const bundle = (old?: PartialObject) => ({ definition: kinds.clusterTrustBundles, object: { spec }, old });
  const issued = { certificate: "a", conditions: [{ type: "Approved" }] };

  test.each<[string, string, AdmissionTestRequest, string]>([
    [
      "CertificateApproval",
      "approve",
      { ...status({}), subresource: "approval" },
      "to approve requests with signerName",
    ],
    ["CertificateSigning", "sign", status({ certificate: "a" }), "to sign requests with signerName"],
    ["CertificateSigning", "sign", status({ conditions: [{ type: "Failed" }] }), "to sign requests with signerName"],
    ["ClusterTrustBundleAttest", "attest", bundle(), "to attest for signerName"],
    ["ClusterTrustBundleAttest", "attest", bundle({ spec: { ...spec, trustBundle: "a" } }), "to attest for signerName"],
    [
      "ClusterTrustBundleAttest",
      "attest",
      bundle({ spec, metadata: { labels: { a: "b" } } }),
      "to attest for signerName",
    ],
    [
      "PodCertificateChecks",
      "sign",
      podStatus(issued),
      'spec.signerName: Forbidden: User "jane" is not permitted to "sign" for signer',
    ],
  ])("is protected by %s with the verb %s (%#)", async (plugin, verb, write, why) => {
    for (const name of ["a.io/b", "a.io/*"])
      expect(await admissionResultOf(plugin, { ...write, stored: may(verb, name) })).toBe(admitted);
    for (const stored of [may(verb, "a.io/c"), may("get", "a.io/b")])
      expect(await admissionResultOf(plugin, { ...write, stored })).toEndWith(`${why} "a.io/b"`);
  });

  test.each<[string, AdmissionTestRequest]>([
    ["CertificateSigning", status(undefined)],
    ["CertificateSigning", status(issued, issued)],
    ["PodCertificateChecks", podStatus(issued, issued)],
    ["ClusterTrustBundleAttest", bundle({ spec, metadata: collected })],
    ["ClusterTrustBundleAttest", { ...bundle(), object: {} }],
  ])("permission is not required by %s for an unrelated write (%#)", async (plugin, write) => {
    expect(await admissionResultOf(plugin, write)).toBe(admitted);
  });

  test("must issue pod certificates whose notBefore is within five minutes of now", async () => {
    const starting = (notBefore: string) =>
      admissionResultOf("PodCertificateChecks", { ...podStatus({ notBefore }), stored: may("sign", "a.io/b") });
    expect(await starting("2026-01-01T00:04:59Z")).toBe(admitted);
    for (const time of ["2026-01-01T00:05:00Z", "2025-12-31T23:55:00Z"])
      expect(await starting(time)).toContain(
        `status.notBefore: Invalid value: "${time}": must be set to within 5 minutes`,
      );
  });

  test.each([
    ["kube-apiserver-client", "system:masters", false],
    ["kube-apiserver-client", "kubun:servers", false],
    ["kube-apiserver-client", "ops", true],
    ["other", "system:masters", true],
  ])("named %s accepts a CSR for the group %s: %p", async (signer, group, isAllowed) => {
    const request = await newCsr({ name: "x", signer, subject: [{ CN: ["a"] }, { O: ["dev"] }, { O: [group] }] });
    expect(
      await admissionResultOf("CertificateSubjectRestriction", {
        definition: kinds.certificateSigningRequests,
        object: { ...request },
      }),
    ).toEndWith(isAllowed ? admitted : `with ${group} group is not allowed`);
  });
});

describe("OwnerReferencesPermissionEnforcement", () => {
  const owner = { apiVersion: "apps/v1", kind: "Deployment", name: "web", uid: "1" };
  const blocking = { ...owner, blockOwnerDeletion: true };
  const node = { ...blocking, apiVersion: "v1", kind: "Node", uid: "2" };
  const ownedBy = (...ownerReferences: object[]) => ({ metadata: { ownerReferences } });
  const mayDelete = rbacObjectsGranting("shop", rule("delete", "", "pods", "x"));
  const noFinalizers =
    "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on: ";
  test.each<[string, AdmissionTestRequest & AdmissionTestSetup, string]>([
    ["a new object's owner", { object: ownedBy(owner) }, admitted],
    ["unchanged owners", { object: ownedBy(blocking, node), old: ownedBy(blocking, node) }, admitted],
    ["an added owner", { object: ownedBy(owner), old: {} }, "on a resource you can't delete: "],
    ["an added owner, with delete", { object: ownedBy(owner), old: {}, stored: mayDelete }, admitted],
    [
      "an owner that starts blocking",
      { object: ownedBy(blocking, node), old: ownedBy(owner, node), stored: mayDelete },
      noFinalizers,
    ],
    [
      "a blocking owner, with finalizers",
      {
        object: ownedBy(blocking),
        stored: rbacObjectsGranting("shop", rule("update", "apps", "deployments/finalizers", "web")),
      },
      admitted,
    ],
    [
      "a cluster-scoped owner, with namespace permissions",
      { object: ownedBy(node), stored: rbacObjectsGranting("shop", rule("*", "*", "*")) },
      noFinalizers,
    ],
    [
      "an unknown kind",
      { object: ownedBy({ ...blocking, kind: "X" }) },
      "cannot find RESTMapping for APIVersion apps/v1 Kind X",
    ],
  ])("allows or denies %s", async (_, write, why) => {
    expect(await admissionResultOf("OwnerReferencesPermissionEnforcement", write)).toEndWith(why);
  });
});

describe.each([
  ["validating", kinds.validatingAdmissionPolicies, kinds.validatingAdmissionPolicyBindings],
  ["mutating", kinds.mutatingAdmissionPolicies, kinds.mutatingAdmissionPolicyBindings],
])("the parameters of a %s policy", (_, policies, bindings) => {
  const policy = (apiVersion: string, kind: string) => ({ spec: { paramKind: { apiVersion, kind } } });
  const binding = (policyName: string, name?: string) => ({
    spec: { policyName, paramRef: { namespace: "shop", name } },
  });
  const check = (write: AdmissionTestRequest & AdmissionTestSetup) =>
    admissionResultOf("AdmissionPolicyParamAccess", { definition: policies, ...write });

  test.each([
    ["v1", "Secret", rule("get", "", "secrets")],
    ["apps/v1", "Deployment", rule("get", "apps", "deployments")],
    ["a.io/v1", "Unknown", rule("get", "a.io", "*")],
  ])("can reference %s %s only for a user who can read all of them", async (apiVersion, kind, needed) => {
    const object = policy(apiVersion, kind);
    expect(await check({ object, stored: rbacObjectsGranting("cluster", needed) })).toBe(admitted);
    expect(await check({ object, old: object })).toBe(admitted);
    expect(await check({ object, old: {}, stored: rbacObjectsGranting("shop", needed) })).toEndWith(
      `"x" is invalid: spec.paramKind: Forbidden: user &{jane  [dev] map[]} must have "get" permission on all objects of the referenced paramKind (kind=${kind}, apiVersion=${apiVersion})`,
    );
  });

  test.each<[AdmissionTestRequest, PolicyRule]>([
    [{ object: binding("p", "a") }, rule("get", "", "secrets", "a")],
    [{ object: binding("p"), old: binding("p", "b") }, rule("list", "", "secrets")],
    [{ object: binding("unknown", "b"), old: binding("p", "b") }, rule("get", "*", "*")],
  ])("can be bound with %j only by a user who can read them", async (write, needed) => {
    const holding = (held: PolicyRule) =>
      check({
        ...write,
        definition: bindings,
        stored: [[policies, "p", policy("v1", "Secret")], ...rbacObjectsGranting("shop", held)],
      });
    expect(await holding(needed)).toBe(admitted);
    expect(await holding(rule("get", "", "*", "b"))).toContain(
      `spec.paramRef: Forbidden: user &{jane  [dev] map[]} does not have "${needed.verbs[0]}" permission`,
    );
  });

  test("need no permission if they are absent or unchanged", async () => {
    expect(await check({ object: {}, old: policy("v1", "Secret") })).toBe(admitted);
    expect(await check({ definition: bindings, object: {} })).toBe(admitted);
    expect(await check({ definition: bindings, object: binding("p"), old: binding("p") })).toBe(admitted);
  });

  test("produce a denial that formats the user as upstream does", async () => {
    const user = { username: "u", uid: "1", groups: ["a", "b"], extra: { z: ["1", "2"], y: [] } };
    expect(await check({ user, object: policy("v1", "Secret") })).toContain("&{u 1 [a b] map[y:[] z:[1 2]]}");
  });
});

const adminNamespace = (value: string): SeededObject[] => [
  [kinds.namespaces, "shop", { metadata: { labels: { "resource.kubernetes.io/admin-access": value } } }],
];

describe("ClaimStatusAuthors", () => {
  const group = "resource.k8s.io";
  const allocation = {
    nodeSelector: { nodeSelectorTerms: [{ matchFields: [{ key: "metadata.name", operator: "In", values: ["n1"] }] }] },
  };
  const reporting = (...drivers: string[]) => ({ allocation, devices: drivers.map((driver) => ({ driver })) });
  const update = (
    next: object | undefined,
    old: object | undefined,
    more: AdmissionTestRequest & AdmissionTestSetup = {},
  ) =>
    admissionResultOf("ClaimStatusAuthors", {
      definition: kinds.resourceClaims,
      subresource: "status",
      object: { status: next },
      old: { status: old },
      ...more,
    });
  const mayReport = (verb: string) => rbacObjectsGranting("shop", rule(verb, group, "resourceclaims/driver", "gpu"));

  test.each<[object | undefined, object | undefined]>([
    [{ allocation }, undefined],
    [{ reservedFor: [{ name: "a" }] }, {}],
    [undefined, reporting("gpu")],
  ])("requires cluster-wide binding permission for the status %j", async (next, old) => {
    const needed = rule("patch", group, "resourceclaims/binding");
    expect(await update(next, old, { verb: "patch", stored: rbacObjectsGranting("cluster", needed) })).toBe(admitted);
    expect(await update(next, old, { verb: "patch", stored: rbacObjectsGranting("shop", needed) })).toStartWith("422");
    expect(await update(next, old, { client: undefined })).toBe(
      `422 ResourceClaim.${group} "x" is invalid: status.allocation: Forbidden: changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="update" permission: resourceclaims.${group} is forbidden: User "jane" cannot update resource "resourceclaims/binding" in API group "${group}" at the cluster scope`,
    );
  });

  test("lets a driver add and remove only its own devices", async () => {
    const stored = mayReport("arbitrary-node:update");
    expect(await update(reporting("nic", "gpu"), reporting("nic"), { stored })).toBe(admitted);
    expect(await update({ allocation }, reporting("gpu"), { stored })).toBe(admitted);
    expect(await update(reporting("nic"), reporting("disk"), { stored })).toMatch(
      /status.devices: Forbidden: .*"disk" is forbidden.*"nic" is forbidden/,
    );
  });

  test.each([
    ["system:serviceaccount:a:b", ["n1"], true],
    ["system:serviceaccount:a:b", ["n2"], false],
    ["system:serviceaccount:a:b", ["n1", "n2"], false],
    ["system:serviceaccount:a:b", [], false],
    ["jane", ["n1"], false],
  ])("counts %s on %j as the associated node: %p", async (username, nodes, isAssociated) => {
    const user = { username, groups: ["dev"], extra: { "authentication.kubernetes.io/node-name": nodes } };
    expect(
      await update(reporting("gpu"), { allocation }, { user, stored: mayReport("associated-node:update") }),
    ).toStartWith(isAssociated ? admitted : "422");
    expect(await update(reporting("gpu"), { allocation }, { user })).toContain(
      isAssociated ? "[associated-node:update arbitrary-node:update]" : "[arbitrary-node:update]",
    );
    expect(await update({ ...reporting("gpu"), allocation: {} }, { allocation: {} }, { user })).toContain(
      "[arbitrary-node:update]",
    );
  });

  test("allows an allocation with admin access only in a labeled namespace", async () => {
    const status = { allocation: { devices: { results: [{ adminAccess: true }] } } };
    expect(await update(status, {}, { user: master, stored: adminNamespace("true") })).toBe(admitted);
    expect(await update(status, {}, { user: master })).toContain(
      "status.allocation.devices.results[0].adminAccess: Forbidden: admin access",
    );
  });
});

describe.each([
  ["spec", kinds.resourceClaims],
  ["spec.spec", kinds.resourceClaimTemplates],
])("DeviceRequests in %s", (path, definition) => {
  const asking = (...requests: object[]) => ({
    spec: path === "spec" ? { devices: { requests } } : { spec: { devices: { requests } } },
  });
  const check = (write: AdmissionTestRequest & AdmissionTestSetup) =>
    admissionResultOf("DeviceRequests", { definition, ...write });
  const selecting = (expression: string) => ({ selectors: [{ cel: { expression } }] });

  test("need a namespace label for new admin access", async () => {
    const object = asking({ exactly: { adminAccess: true } });
    expect(await check({ object, stored: adminNamespace("true") })).toBe(admitted);
    expect(await check({ object, old: {} })).toBe(admitted);
    expect(await check({ object, stored: adminNamespace("false") })).toContain(
      `"x" is invalid: ${path}.devices.requests[0].adminAccess: Forbidden`,
    );
  });

  test("need boolean selectors, unless they are unchanged", async () => {
    const object = asking({ exactly: selecting("1") });
    expect(
      await check({ object: asking({ exactly: selecting("true") }, { firstAvailable: [selecting("dyn(1)")] }) }),
    ).toBe(admitted);
    expect(await check({ object, old: object })).toBe(admitted);
    expect(await check({ object, old: { spec: {} } })).toEndWith(
      'requests[0].exactly.selectors[0].cel.expression: Invalid value: "1": must evaluate to bool or the unknown type, not int',
    );
    expect(await check({ object: asking({ firstAvailable: [selecting("x")] }) })).toContain(
      'firstAvailable[0].selectors[0].cel.expression: Invalid value: "x": compilation failed',
    );
    expect(await check({ definition: kinds.deviceClasses, object: { spec: selecting("1") } })).toContain(
      "spec.selectors[0]",
    );
  });
});

test("TrafficReportAuthors lets a worker change only its own reports", async () => {
  const reports = (...keys: string[]) => ({
    status: { reports: Object.fromEntries(keys.map((key) => [key, { requests: 1 }])) },
  });
  const update = (object: PartialObject, old: PartialObject, groups = ["kubun:node:n1"]) =>
    admissionResultOf("TrafficReportAuthors", {
      definition: stubKubunResource(serviceTraffic),
      subresource: "status",
      user: { username: "proxy", groups },
      object,
      old,
    });
  expect(await update(reports("n1/proxy", "n1/ingress", "n2/proxy"), reports("n2/proxy"))).toBe(admitted);
  expect(await update(reports("n2/proxy"), {}, [])).toBe(admitted);
  expect(await update(reports("n2/proxy"), {})).toEndWith(
    'node "n1" can only change the reports n1/proxy and n1/ingress',
  );
  expect(await update({}, reports("n2/proxy"))).toStartWith("403");
});

describe("ClusterImageDigests", () => {
  const digestOf = (text: string) => `sha256:${Bun.SHA256.hash(text, "hex")}`;
  const indexOf = (digest: string) => JSON.stringify({ manifests: [null, { digest }] });
  const image = (spec: object = {}, indexes?: string) => ({
    metadata: { annotations: indexes && { [pushedIndexesAnnotation]: indexes } },
    spec: { reference: "web:1", digest: "own", ...spec },
  });
  const pushed = (...indexes: string[]) =>
    image({ pushedDigest: digestOf(indexes[0]!) }, JSON.stringify([1, ...indexes]));
  function nested(depth: number) {
    const indexes = [indexOf("own")];
    while (indexes.length < depth) indexes.unshift(indexOf(digestOf(indexes[0]!)));
    return pushed(...indexes);
  }
  const misnamed = image({ reference: "web@other" });
  const pushAgain = "push the image again";
  test.each<[string, AdmissionTestRequest, string]>([
    ["a tag", { object: image() }, admitted],
    ["its own digest in the name", { object: image({ reference: "web@own" }) }, admitted],
    ["another digest in the name", { object: misnamed, old: image() }, "name it by a tag"],
    [
      "a name that a server verified",
      { object: misnamed, user: { username: "a", groups: ["kubun:servers"] } },
      admitted,
    ],
    ["unchanged digests", { object: misnamed, old: misnamed }, admitted],
    ["nested indexes", { object: nested(2) }, admitted],
    ["too many indexes", { object: nested(257) }, pushAgain],
    ["a pushed digest without indexes", { object: image({ pushedDigest: "other" }, "{"), old: image() }, pushAgain],
    ["a broken chain of indexes", { object: pushed(indexOf("other"), indexOf("own")) }, pushAgain],
    ["another image's index", { object: pushed(indexOf("other")) }, pushAgain],
    ["a malformed index", { object: pushed("{") }, pushAgain],
  ])("allows or denies an image with %s", async (_, write, why) => {
    expect(
      await admissionResultOf("ClusterImageDigests", { definition: stubKubunResource(clusterImages), ...write }),
    ).toEndWith(why);
  });
});

test("a user who may update all finalizers can block the deletion of an unknown kind", async () => {
  const ownerReferences = [{ apiVersion: "a.b/v1", kind: "New", name: "a", uid: "a", blockOwnerDeletion: true }];
  const stored = rbacObjectsGranting("cluster", rule("update", "*", "*/finalizers"));
  expect(
    await admissionResultOf("OwnerReferencesPermissionEnforcement", {
      object: { metadata: { ownerReferences } },
      stored,
    }),
  ).toBe(admitted);
});
