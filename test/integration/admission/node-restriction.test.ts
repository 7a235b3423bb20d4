import { describe, expect, test } from "bun:test";
import { clusterImages, kinds, mirrorAnnotation, serverLabel } from "#api/index.ts";
import type { PodReferencedResource } from "#apiserver/authz/node-authorizer.ts";
import { watchNodeAuthorizerGraph } from "#apiserver/authz/node-relations.ts";
import { newCsr } from "../../support/certificate-request.ts";
import {
  admitted,
  type PartialObject,
  stubKubunResource,
  type AdmissionTestSetup,
  startCache,
  type SeededObject,
  admissionResultOf,
  type AdmissionTestRequest,
} from "./harness.ts";

const kubelet = { username: "system:node:n1", groups: ["system:nodes"] };
const server = { ...kubelet, groups: ["system:nodes", "kubun:servers"] };
const images = stubKubunResource(clusterImages);
const mirrored = { annotations: { [mirrorAnnotation]: "hash" } };
const on = (nodeName: string) => ({ spec: { nodeName } });
const projecting = (...sources: object[]) => ({
  volumes: [{ name: "a" }, { name: "b", projected: { sources: [{}, ...sources] } }],
});
const asKubelet = (write: AdmissionTestRequest & AdmissionTestSetup) =>
  admissionResultOf("NodeRestriction", { user: kubelet, stored: [[kinds.nodes, "n1"]], ...write });

describe("NodeRestriction on pod requests", () => {
  const owner = { apiVersion: "v1", kind: "Node", name: "n1", uid: "uid-n1", controller: true };
  const mirror = (spec: object = {}, metadata: object = {}) => ({
    object: { metadata: { ...mirrored, ownerReferences: [owner], ...metadata }, spec: { nodeName: "n1", ...spec } },
  });
  const ownedBy = (changes: object) => mirror({}, { ownerReferences: [{ ...owner, ...changes }] });
  const status = (next: PartialObject, old: PartialObject = {}) => ({
    subresource: "status",
    object: { ...on("n1"), ...next },
    old: { ...on("n1"), ...old },
  });
  const eviction = (pod: PartialObject): AdmissionTestRequest & AdmissionTestSetup => ({
    subresource: "eviction",
    object: {},
    stored: [[kinds.pods, "x", pod]],
  });
  const described = {
    metadata: { labels: { a: "b" }, annotations: { a: "b" } },
    status: { resourceClaimStatuses: [{ name: "a" }] },
  };

  test.each<[string, AdmissionTestRequest & AdmissionTestSetup]>([
    ["a mirror pod", mirror()],
    ["a mirror pod with harmless volumes", mirror(projecting({ downwardAPI: {} }))],
    ["deleting its pod", { old: on("n1") }],
    ["evicting its pod", eviction(on("n1"))],
    ["an empty list of claims", status({ status: { resourceClaimStatuses: [] } })],
    ["a new phase", status({ status: { phase: "Running" } })],
    ["unchanged labels, annotations and claims", status(described, described)],
  ])("allows %s", async (_, write) => {
    expect(await asKubelet(write)).toBe(admitted);
  });

  test.each<[string, AdmissionTestRequest & AdmissionTestSetup]>([
    ["can only create mirror pods", { object: on("n1") }],
    ["can not create pods that reference csidrivers", mirror({ volumes: [{ csi: { driver: "a" } }] })],
    [
      "can not create pods that reference resourceclaims",
      mirror({ resourceClaims: [{ resourceClaimTemplateName: "a" }] }),
    ],
    ["can only create pods with spec.nodeName set to itself", mirror({ nodeName: "n2" })],
    [
      "can only create pods with a single owner reference set to itself",
      mirror({}, { ownerReferences: [owner, owner] }),
    ],
    ["an owner reference set to itself", mirror({}, { ownerReferences: undefined })],
    ["an owner reference set to itself", ownedBy({ apiVersion: "v2" })],
    ["an owner reference set to itself", ownedBy({ kind: "Pod" })],
    ["an owner reference set to itself", ownedBy({ name: "n2" })],
    ["a controller reference to itself", ownedBy({ controller: false })],
    ["a controller reference to itself", ownedBy({ controller: undefined })],
    ["must not set blockOwnerDeletion on an owner reference", ownedBy({ blockOwnerDeletion: true })],
    ["set to its own UID", ownedBy({ uid: "old" })],
    ["set to its own UID", { ...mirror(), stored: [] }],
    ["reference a service account", mirror({ serviceAccountName: "a" })],
    ["reference secrets", mirror(projecting({ secret: { name: "a" } }))],
    ["reference configmaps", mirror(projecting({ configMap: { name: "a" } }))],
    ["reference persistentvolumeclaims", mirror({ volumes: [{ name: "a", ephemeral: {} }] })],
    ["reference resourceclaims", mirror({ resourceClaims: [{ resourceClaimName: "a" }] })],
    ["reference podcertificates", mirror(projecting({ podCertificate: {} }))],
    ["reference clustertrustbundles", mirror(projecting({ clusterTrustBundle: {} }))],
    ["reference service account tokens", mirror(projecting({ serviceAccountToken: {} }))],
    ['403 pods "x" is forbidden: node "n1" can only delete pods with spec.nodeName set to itself', { old: on("n2") }],
    ["can only delete pods with spec.nodeName set to itself", { old: {} }],
    ["can only evict pods with spec.nodeName set to itself", eviction(on("n2"))],

    ["can only update pod status for pods with spec.nodeName set to itself", status({}, on("n2"))],
    ["cannot update labels through pod status", status({ metadata: { labels: { a: "" } } })],
    ["cannot update annotations through pod status", status({}, { metadata: { annotations: { a: "" } } })],
    ["cannot update resource claim statuses", status({ status: described.status })],
    [
      "cannot update resource claim statuses",
      status({ status: { extendedResourceClaimStatus: { resourceClaimName: "a" } } }),
    ],
    ['unexpected operation "UPDATE"', { ...mirror(), old: on("n1") }],
    ['unexpected operation "CREATE"', { ...mirror(), subresource: "binding" }],
  ])("denies: %s (%#)", async (why, write) => {
    expect(await asKubelet(write)).toEndWith(why);
  });
});

describe("a kubelet's Node", () => {
  const writeNode = (write: AdmissionTestRequest) => asKubelet({ definition: kinds.nodes, name: "n1", ...write });
  const labeled = (...keys: string[]) => ({ metadata: { labels: Object.fromEntries(keys.map((key) => [key, "n1"])) } });
  const tainted = { spec: { taints: [{ key: "a" }] } };
  const owned = { metadata: { ownerReferences: [{ uid: "a" }] } };
  const configured = { spec: { configSource: { configMap: { name: "a" } } } };
  const cordoned = { spec: { unschedulable: true } };
  const routed = { spec: { podCIDRs: ["10.0.0.0/8"] } };
  const renamed = { metadata: { labels: { "kubernetes.io/hostname": "n2" } } };
  const finalized = { metadata: { finalizers: ["a"] } };
  const allowedTo = "is not allowed to";

  test.each<[PartialObject, string, string, string]>([
    [tainted, admitted, "modify taints", "modify taints"],
    [owned, "modify ownerReferences", "modify ownerReferences", "modify ownerReferences"],
    [
      configured,
      "create pods with a non-nil configSource",
      "update configSource to a new non-nil configSource",
      admitted,
    ],
    [cordoned, admitted, admitted, "cannot uncordon itself"],
    [routed, "modify podCIDR", "modify podCIDR", "modify podCIDR"],
    [renamed, "to its own name", "can only set the label kubernetes.io/hostname to its own name", admitted],
    [finalized, "cannot change finalizers", "cannot change finalizers", "cannot change finalizers"],
    [
      labeled("k8s.io/b", "k8s.io/a"),
      `${allowedTo} set the following labels: k8s.io/a, k8s.io/b`,
      "modify the following labels: k8s.io/a, k8s.io/b",
      "k8s.io/a, k8s.io/b",
    ],
  ])(
    "may keep %j unchanged, but registering, adding and removing it are checked",
    async (fields, registered, added, removed) => {
      expect(await writeNode({ object: fields, old: fields })).toBe(admitted);
      expect(await writeNode({ object: fields })).toEndWith(registered);
      expect(await writeNode({ object: fields, old: {} })).toEndWith(added);
      expect(await writeNode({ object: {}, old: fields })).toEndWith(removed);
    },
  );

  test("is the only Node that the kubelet can update, and the kubelet cannot delete it", async () => {
    expect(await writeNode({ name: "n2", object: {} })).toEndWith(`${allowedTo} modify node "n2"`);
    expect(await writeNode({ old: {} })).toEndWith(`${allowedTo} delete nodes`);
  });

  test("can have labels that describe the machine, and unreserved labels", async () => {
    const keys =
      "beta.kubernetes.io/arch beta.kubernetes.io/instance-type beta.kubernetes.io/os failure-domain.beta.kubernetes.io/region failure-domain.beta.kubernetes.io/zone kubernetes.io/arch kubernetes.io/hostname kubernetes.io/os topology.kubernetes.io/region topology.kubernetes.io/zone kubelet.kubernetes.io/a a.node.kubernetes.io/a notk8s.io/a k8s.io k8s.iox";
    expect(await writeNode({ object: labeled(...keys.split(" ")) })).toBe(admitted);
  });

  test.each([
    "kubernetes.io/role",
    "node-restriction.kubernetes.io/a",
    "mynode.kubernetes.io/a",
    "a.k8s.io/a",
    serverLabel,
  ])("cannot get the label %s, even through its status", async (key) => {
    expect(await writeNode({ subresource: "status", object: labeled(key), old: {} })).toEndWith(`labels: ${key}`);
  });

  test("can have the server label and finalizers only on a server", async () => {
    expect(await writeNode({ user: server, object: labeled(serverLabel) })).toBe(admitted);
    expect(await writeNode({ user: server, object: finalized })).toBe(admitted);
    expect(await writeNode({ user: server, object: labeled("k8s.io/a") })).toEndWith("k8s.io/a");
  });

  test("is protected from finalizer changes by other worker components, but not by other users", async () => {
    const user = { username: "system:kube-proxy", groups: ["kubun:node:n1"] };
    expect(await writeNode({ user, object: routed })).toBe(admitted);
    expect(await writeNode({ user, object: finalized })).toEndWith("cannot change finalizers");
    expect(await writeNode({ user: { ...user, groups: [] }, object: finalized })).toBe(admitted);
  });
});

test.each([
  ["node lease", kinds.leases],
  ["CSINode", kinds.csiNodes],
  ["LocalVolumeInventory", { ...images, plural: "localvolumeinventories" }],
])("a kubelet can create only its own %s", async (what, definition) => {
  const write = { definition, namespace: definition.namespaced ? "kube-node-lease" : "", object: {} };
  expect(await asKubelet({ ...write, name: "n1" })).toBe(admitted);
  expect(await asKubelet({ ...write, name: "n2" })).toEndWith(
    `can only access ${what} with the same name as the requesting node`,
  );
});

test("a kubelet can create Events in any namespace, but not Leases", async () => {
  expect(await asKubelet({ definition: kinds.events, object: {} })).toBe(admitted);
  expect(await asKubelet({ definition: kinds.leases, name: "n1", object: {} })).toEndWith(
    '"kube-node-lease" system namespace',
  );
});

test.each([
  ["create", "object"],
  ["delete", "old"],
])("a kubelet can %s only its own ResourceSlices", async (verb, field) => {
  expect(await asKubelet({ definition: kinds.resourceSlices, [field]: on("n1") })).toBe(admitted);
  expect(await asKubelet({ definition: kinds.resourceSlices, [field]: on("n2") })).toContain(
    `can only ${verb} ResourceSlice`,
  );
});

test("a kubelet can report only expansion progress in a PVC", async () => {
  const update = (object: PartialObject) =>
    asKubelet({ definition: kinds.persistentVolumeClaims, subresource: "status", object, old: {} });
  expect(
    await update({
      status: { capacity: { storage: "1" }, conditions: [{ type: "a" }], allocatedResourceStatuses: { storage: "a" } },
    }),
  ).toBe(admitted);
  for (const object of [
    { status: { phase: "Lost" } },
    { spec: { volumeName: "a" } },
    { metadata: { labels: { a: "b" } } },
    { metadata: { annotations: { a: "b" } } },
    { metadata: { ownerReferences: [{ uid: "a" }] } },
  ])
    expect(await update(object)).toContain("is not allowed to update fields other than");
});

describe("a worker's ClusterImage", () => {
  const image = (reference: string, changes: object = {}) => ({
    spec: { reference, nodeName: "n1", nodeRole: "worker", ...changes },
  });
  const own = image("kubun.local/web:1");
  const foreign = image("kubun.local/db:1.0@sha256:ab", { nodeName: "n2" });
  test.each<[string, AdmissionTestRequest]>([
    [admitted, { object: image("kubun.local/web:2") }],
    [admitted, { old: own }],
    [admitted, { object: image("kubun.local/db:2"), old: image("kubun.local/db:2") }],
    [admitted, { user: server, object: image("docker.io/a"), old: foreign }],
    ['the name belongs to node "n2"', { old: foreign }],
    ['the name belongs to node "n2"', { object: own, old: foreign }],
    ["can only name itself, a worker", { object: foreign }],
    ["can only name itself, a worker", { object: image("kubun.local/a", { nodeRole: "server" }) }],
    ["can only share images below kubun.local/", { object: image("docker.io/kubun.local/a") }],
    ["are reserved", { object: image("kubun.local/unclaimed/a") }],
    ["by a tag", { object: image("kubun.local/a@sha256:ab") }],
    ["by a tag", { object: image("kubun.local/a", { pushedDigest: "sha256:ab" }) }],
    ['the repository kubun.local/db belongs to node "n2"', { object: image("kubun.local/db:latest") }],
    ['the repository kubun.local/db belongs to node "n2"', { object: image("kubun.local/db:2"), old: own }],
  ])("is denied with: %s (%#)", async (why, write) => {
    expect(
      await asKubelet({
        definition: images,
        stored: [
          [images, "own", own],
          [images, "foreign", foreign],
        ],
        ...write,
      }),
    ).toEndWith(why);
  });
});

test.each([
  ["kubelet-serving", "n1", admitted],
  ["kubelet-serving", "n2", "CN=system:node:n1"],
  ["kube-apiserver-client-kubelet", "n2", "CN=system:node:n1"],
  ["other", "n2", admitted],
])("a kubelet's CSR to the signer %s for %s: %s", async (signer, node, why) => {
  const { spec } = await newCsr({ name: "x", signer, subject: [{ CN: [`system:node:${node}`] }] });
  expect(await asKubelet({ definition: kinds.certificateSigningRequests, object: { spec } })).toEndWith(why);
  expect(await asKubelet({ definition: kinds.certificateSigningRequests, object: { spec }, old: { spec } })).toBe(
    admitted,
  );
});

describe("a kubelet's PodCertificateRequest", () => {
  const podSpec = {
    nodeName: "n1",
    serviceAccountName: "web",
    ...projecting({ podCertificate: { signerName: "a/b" } }),
  };
  const stored: SeededObject[] = [
    [kinds.nodes, "n1"],
    [kinds.serviceAccounts, "web"],
    [kinds.serviceAccounts, "admin"],
    [kinds.pods, "own", { spec: podSpec }],
    [kinds.pods, "remote", { spec: { ...podSpec, nodeName: "n2" } }],
    [kinds.pods, "mirror", { metadata: mirrored, spec: podSpec }],
  ];
  const forPod = (podName: string) => ({ podName, podUID: `uid-${podName}` });
  const spec = {
    nodeName: "n1",
    nodeUID: "uid-n1",
    ...forPod("own"),
    serviceAccountName: "web",
    serviceAccountUID: "uid-web",
    signerName: "a/b",
  };
  const write = { definition: kinds.podCertificateRequests, stored, object: { spec } };
  test.each<[object, string]>([
    [{}, admitted],
    [{ nodeName: "n2" }, 'the requesting node "n1"'],
    [{ nodeUID: "old" }, 'the requesting node "n1"'],
    [{ podUID: "old" }, 'is not running on node "n1"'],
    [forPod("missing"), 'is not running on node "n1"'],
    [forPod("remote"), 'is not running on node "n1"'],
    [forPod("mirror"), "is a mirror pod"],
    [{ serviceAccountUID: "old" }, 'those of pod "shop/own"'],
    [{ serviceAccountName: "admin", serviceAccountUID: "uid-admin" }, 'those of pod "shop/own"'],
    [{ signerName: "a/c" }, 'for signer "a/c"'],
  ])("with %j results in: %s", async (changes, why) => {
    expect(await asKubelet({ ...write, object: { spec: { ...spec, ...changes } } })).toEndWith(why);
  });
  test("cannot be updated, and needs the Node and the ServiceAccount", async () => {
    expect(await asKubelet({ ...write, old: { spec } })).toEndWith('unexpected operation "UPDATE"');
    for (const missing of ["n1", "web"])
      expect(await asKubelet({ ...write, stored: stored.filter(([, name]) => name !== missing) })).toStartWith("403");
  });
});

test("a node is authorized only for objects that its regular pods and their bound volumes reference", async () => {
  const ref = (name: string) => ({ namespace: "csi", name });
  const volumes = ["data", "local", "stolen", "missing"].map((claimName) => ({ persistentVolumeClaim: { claimName } }));
  const { cache } = await startCache([
    [kinds.pods, "web", { spec: { nodeName: "n1", imagePullSecrets: [{ name: "pull" }], volumes } }],
    [kinds.pods, "mirror", { metadata: mirrored, spec: { nodeName: "n1", imagePullSecrets: [{ name: "mirrored" }] } }],
    ...["data", "local", "stolen"].map((name): SeededObject => [
      kinds.persistentVolumeClaims,
      name,
      { spec: { volumeName: name } },
    ]),
    [
      kinds.persistentVolumes,
      "data",
      {
        spec: {
          claimRef: { uid: "uid-data" },
          csi: {
            nodeStageSecretRef: ref("stage"),
            nodePublishSecretRef: ref("publish"),
            nodeExpandSecretRef: ref("expand"),
            controllerPublishSecretRef: ref("controller"),
          },
        },
      },
    ],
    [kinds.persistentVolumes, "local", { spec: { claimRef: { uid: "uid-local" } } }],
    [
      kinds.persistentVolumes,
      "stolen",
      { spec: { claimRef: { uid: "other" }, csi: { nodeStageSecretRef: ref("stolen") } } },
    ],
    [kinds.volumeAttachments, "attachment", on("n1")],
    [kinds.resourceSlices, "slice", on("n1")],
  ]);
  const relations = watchNodeAuthorizerGraph({
    podDefinition: kinds.pods,
    pods: cache.resource(kinds.pods),
    claims: cache.resource(kinds.persistentVolumeClaims),
    volumes: cache.resource(kinds.persistentVolumes),
    attachments: cache.resource(kinds.volumeAttachments),
    slices: cache.resource(kinds.resourceSlices),
    certificateRequests: cache.resource(kinds.podCertificateRequests),
  });
  const related = [
    "secrets/shop/pull",
    "secrets/csi/stage",
    "secrets/csi/publish",
    "secrets/csi/expand",
    "persistentvolumeclaims/shop/data",
    "persistentvolumes//data",
    "volumeattachments//attachment",
    "resourceslices//slice",
  ];
  const unrelated = [
    "secrets/csi/pull",
    "secrets/shop/mirrored",
    "secrets/shop/stage",
    "secrets/csi/controller",
    "secrets/csi/stolen",
    "configmaps/csi/stage",
    "persistentvolumes//stolen",
    "volumeattachments//slice",
  ];
  const relatedTo = (node: string) =>
    [...related, ...unrelated].filter((key) => {
      const [plural, namespace, name] = key.split("/") as [PodReferencedResource, string, string];
      return relations.refers(node, { plural, namespace, name });
    });
  expect(relatedTo("n1")).toEqual(related);
  expect(relatedTo("n2")).toEqual([]);
  expect(["n1", "n2"].map((node) => relations.isOnNode(node, { namespace: "shop", name: "web" }))).toEqual([
    true,
    false,
  ]);
});

test.each<[string, AdmissionTestRequest]>([
  [
    admitted,
    {
      definition: kinds.persistentVolumeClaims,
      subresource: "status",
      old: {},
      object: { status: { allocatedResources: { storage: "1Gi" } } },
    },
  ],
  ["may only update PVC status", { definition: kinds.persistentVolumeClaims, old: {}, object: {} }],
  ["could not determine node", { user: { ...kubelet, username: "system:node:" }, object: {} }],
  ["404", { subresource: "eviction", object: {} }],
])("an unusual request from a kubelet results in: %s", async (verdict, write) => {
  expect(await asKubelet(write)).toContain(verdict);
});
