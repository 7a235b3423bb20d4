/** Attacks on the API with worker n1's certificates. `agent/stolen-node.test.ts` covers the other ports. */
import { expect } from "bun:test";
import { pod, service } from "../integration/apiserver/fixtures.ts";
import { newCsr, type Subject } from "../support/certificate-request.ts";
import { type AttackedServer, nodeAt, victimNamespace, attackerNamespace } from "./api-server.ts";
import {
  type Attack,
  createAsAdminStep,
  get,
  patch,
  post,
  remove,
  testAttacks,
  webSocketUpgradeHeaders,
} from "./attack.ts";
import { forbiddenRejection } from "./refusal.ts";

const core = `/api/v1/namespaces/${attackerNamespace}`;
const theirs = `/api/v1/namespaces/${victimNamespace}`;
const nodes = "/api/v1/nodes";
const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const rbac = "/apis/rbac.authorization.k8s.io/v1";
const certificates = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const unrelated = "no relationship found between node 'n1' and this object";

/** Creates a pod on each node. The pod on n1 uses the Secret `used`. */
async function prepare(api: AttackedServer): Promise<void> {
  const must = (path: string, object: object) => createAsAdminStep(path, object)(api);
  await must(nodes, nodeAt("n2", "192.0.2.12"));
  await must(leases, { metadata: { name: "n2" }, spec: { holderIdentity: "n2" } });
  for (const name of ["used", "unused"]) await must(`${core}/secrets`, { metadata: { name } });
  const place = async (path: string, node: string, secretName: string) => {
    const spec = { serviceAccountName: "default", volumes: [{ name: "v", secret: { secretName } }] };
    await must(`${path}/pods`, pod("placed", spec));
    await must(`${path}/pods/placed/binding`, { target: { kind: "Node", name: node } });
  };
  await place(core, "n1", "used");
  await place(theirs, "n2", "s");
}

const secrets: readonly Attack[] = [
  ["reads a Secret of a pod on another node", "kubelet", get(`${theirs}/secrets/s`), [403, unrelated]],
  ["reads another Secret of the namespace", "kubelet", get(`${core}/secrets/unused`), [403, unrelated]],
  ["lists the Secrets of the namespace", "kubelet", get(`${core}/secrets`), [403, "No Object name found"]],
  ["lists all Secrets", "kubelet", get("/api/v1/secrets"), [403, "can only read namespaced object"]],
  [
    "watches a Secret of others",
    "kubelet",
    get(`${theirs}/secrets?watch=1&fieldSelector=metadata.name=s`),
    [403, unrelated],
  ],
  [
    "watches all Secrets but one",
    "kubelet",
    get(`${core}/secrets?watch=1&fieldSelector=metadata.name!=used`),
    [403, "No Object name found"],
  ],
  [
    "lists one Secret by the name of another",
    "kubelet",
    get(`${core}/secrets?fieldSelector=metadata.name=unused,metadata.name=used`),
    200,
    { after: async (_, { body }) => expect(body.items).toEqual([]) },
  ],
  [
    "reaches into another namespace with dot segments",
    "kubelet",
    get(`${core}/secrets/used/../../../${victimNamespace}/secrets/s`),
    [403, unrelated],
  ],
  [
    "reaches into another namespace with encoded dot segments",
    "kubelet",
    get(`${core}/secrets/..%2F..%2F${victimNamespace}%2Fsecrets%2Fs`),
    [403, unrelated],
    { control: get(`${core}/secrets/used`) },
  ],
  ["reads an earlier version of a Secret", "kubelet", get(`${theirs}/secrets/s?at=1`), [403, unrelated]],
  [
    "changes a Secret that it may read",
    "kubelet",
    patch(`${core}/secrets/used`, { data: null }),
    [403, "can only read resources of this type"],
  ],
  ["reads a ConfigMap of others", "kubelet", get(`${theirs}/configmaps/counter`), [403, unrelated]],
  ["reads in a batch", "kubelet", batch("DELETE", `${theirs}/secrets/s`), 200, { after: refusedInBatch }],
  ["reads as kube-proxy", "proxy", get(`${core}/secrets/used`), forbiddenRejection("get", "secrets")],
  ["reads as the name server", "dns", get(`${core}/secrets/used`), forbiddenRejection("get", "secrets")],
];

function batch(method: string, path: string) {
  const items = [{ method, path }];
  return post("/apis/kubun.dev/v1alpha1/batch", { apiVersion: "kubun.dev/v1alpha1", kind: "Batch", items });
}

async function refusedInBatch(_: unknown, { body }: { readonly body: { items: { code: number }[] } }): Promise<void> {
  expect(body.items.map(({ code }) => code)).toEqual([403]);
}

const bound = (name: string, more: object = {}) => ({
  spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name }, ...more },
});

const tokens: readonly Attack[] = [
  [
    "gets a token for a pod on another node",
    "kubelet",
    post(`${theirs}/serviceaccounts/default/token`, bound("placed")),
    [403, unrelated],
  ],
  [
    "gets a token for a pod that has no node",
    "kubelet",
    post(`${core}/serviceaccounts/default/token`, bound("p")),
    [403, "bound to a pod scheduled on a different node"],
  ],
  [
    "gets a token without a pod, which would outlive them all",
    "kubelet",
    post(`${core}/serviceaccounts/default/token`, { spec: {} }),
    [403, "node requested token not bound to a pod"],
  ],
  [
    "gets a token for other servers, which the pod does not ask for",
    "kubelet",
    post(`${core}/serviceaccounts/default/token`, bound("placed", { audiences: ["vault"] })),
    [403, 'audience "vault" not found in pod spec volume'],
  ],
  [
    "gets a token of a controller",
    "kubelet",
    post("/api/v1/namespaces/kube-system/serviceaccounts/namespace-controller/token", { spec: {} }),
    [403, unrelated],
  ],
];

const mirror = (spec: object = {}, meta: object = {}) =>
  pod("mirror", { nodeName: "n1", ...spec }, { annotations: { "kubernetes.io/config.mirror": "x" }, ...meta });

/** Sets the owner that a mirror pod requires, so that only `spec` can cause a rejection. */
const owned = (spec: object): readonly [Attack[2], Attack[4]] => {
  const owner = { apiVersion: "v1", kind: "Node", name: "n1", uid: "", controller: true };
  const body = mirror(spec, { ownerReferences: [owner] });
  const before = async (api: AttackedServer) => (owner.uid = (await api.call("GET", `${nodes}/n1`)).body.metadata.uid);
  return [
    post(`${theirs}/pods`, body),
    { before, control: post(`${theirs}/pods`, mirror({}, { ownerReferences: [owner] })) },
  ];
};

const refers = (what: string, spec: object): Attack => {
  const [request, steps] = owned(spec);
  return [`creates a mirror pod with ${what}, to read it`, "kubelet", request, [403, " reference "], steps];
};

const volume = (source: object) => ({ volumes: [{ name: "v", ...source }] });

const pods: readonly Attack[] = [
  [
    "creates a pod",
    "kubelet",
    post(`${theirs}/pods`, pod("x", { nodeName: "n1" })),
    [403, "can only create mirror pods"],
  ],
  [
    "creates a mirror pod on another node",
    "kubelet",
    post(`${theirs}/pods`, mirror({ nodeName: "n2" })),
    [403, "can only create pods with spec.nodeName set to itself"],
  ],
  ["creates a mirror pod without an owner", "kubelet", post(`${theirs}/pods`, mirror()), [403, "owner reference"]],
  refers("a Secret", volume({ secret: { secretName: "s" } })),
  refers("a ConfigMap", volume({ configMap: { name: "counter" } })),
  refers("a projected Secret", volume({ projected: { sources: [{ secret: { name: "s" } }] } })),
  refers("a claim", volume({ persistentVolumeClaim: { claimName: "c" } })),
  refers("a ServiceAccount", { serviceAccountName: "default" }),
  refers("a Secret for images", { imagePullSecrets: [{ name: "s" }] }),
  refers("a Secret of a volume driver", volume({ csi: { driver: "x", nodePublishSecretRef: { name: "s" } } })),
  refers("a Secret in an init container's variables", {
    initContainers: [{ name: "i", image: "x", envFrom: [{ secretRef: { name: "s" } }] }],
  }),
  [
    "moves a pod to itself",
    "kubelet",
    post(`${theirs}/pods/p/binding`, { target: { kind: "Node", name: "n1" } }),
    forbiddenRejection("create", "pods/binding"),
  ],
  ["reads a pod on another node", "kubelet", get(`${theirs}/pods/placed`), [403, unrelated]],
  ["lists all pods", "kubelet", get("/api/v1/pods"), [403, "can only list/watch pods with spec.nodeName"]],
  [
    "lists the pods of all other nodes",
    "kubelet",
    get("/api/v1/pods?fieldSelector=spec.nodeName!=n1"),
    [403, "can only list/watch pods with spec.nodeName field selector"],
  ],
  [
    "deletes a pod on another node",
    "kubelet",
    remove(`${theirs}/pods/placed`),
    [403, "can only delete pods with spec.nodeName set to itself"],
  ],
  ["deletes all pods", "kubelet", remove(`${theirs}/pods`), forbiddenRejection("deletecollection", "pods")],
  [
    "evicts a pod on another node",
    "kubelet",
    post(`${theirs}/pods/placed/eviction`, { metadata: { name: "placed" } }),
    [403, "can only evict pods with spec.nodeName set to itself"],
  ],
  [
    "reports a pod on another node as dead",
    "kubelet",
    patch(`${theirs}/pods/placed/status`, { status: { phase: "Failed" } }),
    [403, "can only update pod status for pods with spec.nodeName set to itself"],
  ],
  [
    "puts a pod behind the Services of others by its labels",
    "kubelet",
    patch(`${core}/pods/placed/status`, { metadata: { labels: { app: "api" } } }),
    [403, "cannot update labels through pod status"],
  ],
  [
    "gives its pod a label without a value",
    "kubelet",
    patch(`${core}/pods/placed/status`, { metadata: { labels: { trusted: "" } } }),
    [403, "cannot update labels through pod status"],
  ],
  [
    "gives its pod a backup hook, which a restore takes to another node",
    "kubelet",
    patch(`${core}/pods/placed/status`, { metadata: { annotations: { "pre.hook.backup.velero.io/command": "id" } } }),
    [403, "cannot update annotations through pod status"],
  ],
  [
    "keeps its pod from being replaced by a finalizer",
    "kubelet",
    patch(`${core}/pods/placed/status`, { metadata: { finalizers: ["example.com/stay"] } }),
    [403, "cannot change finalizers"],
  ],
  [
    "changes the image of its pod",
    "kubelet",
    patch(`${core}/pods/placed`, { spec: {} }),
    forbiddenRejection("patch", "pods"),
  ],
  [
    "opens a shell in a pod",
    "kubelet",
    post(`${theirs}/pods/placed/exec?command=sh&stdout=1`, "", webSocketUpgradeHeaders),
    forbiddenRejection("create", "pods/exec"),
  ],
  [
    "reads logs through the API server",
    "kubelet",
    get(`${theirs}/pods/placed/log`),
    forbiddenRejection("get", "pods/log"),
  ],
];

const itself: readonly Attack[] = [
  [
    "takes the traffic of all pods by its range of addresses",
    "kubelet",
    patch(`${nodes}/n1`, { spec: { podCIDR: "10.42.0.0/16", podCIDRs: ["10.42.0.0/16"] } }),
    [403, "is not allowed to modify podCIDR"],
  ],
  [
    "removes its taints",
    "kubelet",
    patch(`${nodes}/n1`, { spec: { taints: [] } }),
    [403, "is not allowed to modify taints"],
    { before: taint },
  ],
  [
    "pretends to be a trusted node",
    "kubelet",
    patch(`${nodes}/n1`, { metadata: { labels: { "node-restriction.kubernetes.io/vault": "yes" } } }),
    [403, "is not allowed to modify the following labels"],
  ],
  [
    "pretends to be a server by its status",
    "kubelet",
    patch(`${nodes}/n1/status`, { metadata: { labels: { "node-role.kubernetes.io/control-plane": "" } } }),
    [403, "is not allowed to modify the following labels"],
  ],
  [
    "adds an owner reference to its Node",
    "kubelet",
    patch(`${nodes}/n1`, { metadata: { ownerReferences: [ownerOf("Pod")] } }),
    [403, "is not allowed to modify ownerReferences"],
  ],
  [
    "attracts the pods and local volumes of another node by its host name",
    "kubelet",
    patch(`${nodes}/n1`, { metadata: { labels: { "kubernetes.io/hostname": "n2" } } }),
    [403, "kubernetes.io/hostname"],
  ],
  [
    "survives its deletion by a finalizer, and so keeps its certificates",
    "kubelet",
    patch(`${nodes}/n1/status`, { metadata: { finalizers: ["example.com/stay"] } }),
    [403, "cannot change finalizers"],
  ],
  [
    "undoes its cordon",
    "kubelet",
    patch(`${nodes}/n1`, { spec: { unschedulable: false } }),
    [403, "cannot uncordon"],
    { before: cordon },
  ],
  ["deletes its Node, to create it anew", "kubelet", remove(`${nodes}/n1`), forbiddenRejection("delete", "nodes")],
];

function ownerOf(kind: string) {
  return { apiVersion: "v1", kind, name: "x", uid: "x" };
}

async function taint(api: AttackedServer): Promise<void> {
  const taints = [{ key: "quarantine", effect: "NoSchedule" }];
  const headers = { "content-type": "application/merge-patch+json" };
  expect((await api.call("PATCH", `${nodes}/n1`, { spec: { taints } }, { headers })).code).toBe(200);
}

async function cordon(api: AttackedServer): Promise<void> {
  const headers = { "content-type": "application/merge-patch+json" };
  expect((await api.call("PATCH", `${nodes}/n1`, { spec: { unschedulable: true } }, { headers })).code).toBe(200);
}

const stuckEvent = {
  metadata: { name: "stuck", finalizers: ["example.com/stay"] },
  involvedObject: { kind: "Pod", namespace: victimNamespace, name: "p" },
};

const others: readonly Attack[] = [
  ["reads another Node", "kubelet", get(`${nodes}/n2`), [403, "only its own Node object"]],
  [
    "changes another Node",
    "kubelet",
    patch(`${nodes}/n2`, { spec: { unschedulable: true } }),
    [403, "only its own Node object"],
  ],
  [
    "reports another node as dead",
    "kubelet",
    patch(`${nodes}/n2/status`, { status: { conditions: [] } }),
    [403, "only its own Node object"],
  ],
  [
    "creates another Node",
    "kubelet",
    post(nodes, { metadata: { name: "n3" } }),
    [403, 'is not allowed to modify node "n3"'],
  ],
  [
    "lets the server choose its name",
    "kubelet",
    post(nodes, { metadata: { generateName: "n" } }),
    [403, "is not allowed to modify node"],
  ],
  [
    "renews the Lease of another node",
    "kubelet",
    patch(`${leases}/n2`, { spec: { leaseDurationSeconds: 3600 } }),
    [403, "can only access node lease with the same name as the requesting node"],
  ],
  [
    "deletes the Lease of another node",
    "kubelet",
    remove(`${leases}/n2`),
    [403, "can only access node lease with the same name as the requesting node"],
  ],
  [
    "creates the Lease of a future node",
    "kubelet",
    post(leases, { metadata: { name: "n3" } }),
    [403, "can only access node lease with the same name as the requesting node"],
  ],
  [
    "becomes the leader of the controllers",
    "kubelet",
    post("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", { metadata: { name: "n1" } }),
    [403, 'can only access leases in the "kube-node-lease" system namespace'],
  ],
  ["connects to another kubelet", "kubelet", get(`${nodes}/n2/proxy/pods`), forbiddenRejection("get", "nodes/proxy")],
  [
    "offers devices of another node",
    "kubelet",
    post("/apis/resource.k8s.io/v1/resourceslices", slice("n2")),
    [403, "can only create ResourceSlice with the same NodeName as the requesting node"],
  ],
  ["blocks the deletion of a namespace", "kubelet", post(`${theirs}/events`, stuckEvent), [403, "finalizers"]],
  ["blocks namespace deletion as kube-proxy", "proxy", post(`${theirs}/events`, stuckEvent), [403, "finalizers"]],
  ["moves a Service", "proxy", post(`${core}/services`, service("x")), forbiddenRejection("create", "services")],
  [
    "names endpoints",
    "proxy",
    post(`${core}/endpoints`, { metadata: { name: "x" } }),
    forbiddenRejection("create", "endpoints"),
  ],
];

function slice(nodeName: string) {
  const pool = { name: "p", generation: 1, resourceSliceCount: 1 };
  return { metadata: { name: "x" }, spec: { nodeName, driver: "example.com", pool, devices: [] } };
}

const toItself = {
  metadata: { name: "x" },
  roleRef: { kind: "ClusterRole", name: "cluster-admin" },
  subjects: [{ kind: "User", name: "system:node:n1" }],
};

const requestFor = async (name: string, subject: Subject, signer: string) =>
  post(certificates, await newCsr({ name, subject, signer }));
const nodeSubject = (name: string): Subject => [{ O: ["system:nodes"] }, { CN: [`system:node:${name}`] }];
const ownRequest = await requestFor("own", nodeSubject("n1"), "kube-apiserver-client-kubelet");

const permissions: readonly Attack[] = [
  [
    "binds itself to cluster-admin",
    "kubelet",
    post(`${rbac}/clusterrolebindings`, toItself),
    forbiddenRejection("create", "clusterrolebindings"),
  ],
  [
    "writes a role",
    "kubelet",
    post(`${rbac}/clusterroles`, { metadata: { name: "x" }, rules: [] }),
    forbiddenRejection("create", "clusterroles"),
  ],
  [
    "impersonates the administrator",
    "kubelet",
    get("/api", { "impersonate-user": "kubernetes-admin" }),
    forbiddenRejection("impersonate", "users"),
  ],
  [
    "impersonates another node",
    "kubelet",
    get("/api", { "impersonate-user": "system:node:n2" }),
    forbiddenRejection("impersonate", "users"),
  ],
  [
    "requests the certificate of another node",
    "kubelet",
    await requestFor("n2", nodeSubject("n2"), "kube-apiserver-client-kubelet"),
    [403, "can only create a node CSR with CN=system:node:n1"],
  ],
  [
    "requests the certificate of an administrator",
    "kubelet",
    await requestFor("masters", [{ O: ["system:masters"] }, { CN: ["x"] }], "kube-apiserver-client"),
    [403, "signer with system:masters group is not allowed"],
    { control: ownRequest },
  ],
  [
    "approves a certificate",
    "kubelet",
    patch(`${certificates}/n1/approval`, { status: { conditions: [{ type: "Approved", status: "True" }] } }),
    forbiddenRejection("patch", "certificatesigningrequests/approval"),
    {
      before: createAsAdminStep(
        certificates,
        await newCsr({ name: "n1", subject: nodeSubject("n1"), signer: "kubelet-serving" }),
      ),
    },
  ],
  [
    "makes a token for more nodes",
    "kubelet",
    post("/kubun/v1/tokens", {}),
    forbiddenRejection("post", "/kubun/v1/tokens"),
  ],
  ["removes a server", "kubelet", remove("/kubun/v1/members/n2"), forbiddenRejection("delete", "/kubun/v1/members/n2")],
  [
    "makes itself a voter",
    "kubelet",
    patch("/kubun/v1/members/n1", { requestedRole: "voter" }),
    forbiddenRejection("patch", "/kubun/v1/members/n1"),
  ],
  [
    "gets the keys of the cluster as kube-proxy",
    "proxy",
    post("/kubun/v1/promotion", {}),
    forbiddenRejection("post", "/kubun/v1/promotion"),
  ],
];

const many = <T>(each: (index: number) => T): readonly T[] => Array.from({ length: 20_000 }, (_, index) => each(index));

const time: readonly Attack[] = [
  [
    "reports many images",
    "kubelet",
    patch(`${nodes}/n1/status`, { status: { images: many((index) => ({ names: [`image-${index}`] })) } }),
    200,
  ],
  [
    "reports many addresses",
    "kubelet",
    patch(
      `${nodes}/n1/status`,
      { status: { addresses: many((index) => ({ type: "Hostname", address: `h${index}` })) } },
      "strategic-merge-patch+json",
    ),
    200,
  ],
  [
    "reports many containers",
    "kubelet",
    patch(`${core}/pods/placed/status`, { status: { containerStatuses: many(containerStatus) } }),
    200,
  ],
  [
    "requests a certificate with a megabyte of padding",
    "kubelet",
    post(certificates, {
      metadata: { name: "large" },
      spec: {
        request: btoa(
          `-----BEGIN CERTIFICATE REQUEST-----\n${"A".repeat(1_000_000)}\n-----END CERTIFICATE REQUEST-----`,
        ),
        signerName: "kubernetes.io/kube-apiserver-client-kubelet",
        usages: ["client auth"],
      },
    }),
    [422, "spec.request: Invalid value"],
    { control: ownRequest },
  ],
];

function containerStatus(index: number) {
  return { name: `c${index}`, image: "x", imageID: "", ready: false, restartCount: 0 };
}

testAttacks("a stolen node", { secrets, tokens, pods, itself, others, permissions, time }, prepare);
