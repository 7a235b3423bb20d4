/** Attacks by a user with the `edit` role in one namespace. */
import { expect } from "bun:test";
import { kindSamples } from "../conformance/kinds/samples/index.ts";
import { configMap, mergePatch, pod, service } from "../integration/apiserver/fixtures.ts";
import { newCsr } from "../support/certificate-request.ts";
import { type AttackedServer, victimNamespace, attackerNamespace } from "./api-server.ts";
import {
  type Attack,
  type AttackSteps,
  createAsAdminStep,
  get,
  patch,
  post,
  put,
  remove,
  testAttacks,
  webSocketUpgradeHeaders,
} from "./attack.ts";
import { forbiddenRejection, type ExpectedRejection, unauthorizedRejection } from "./refusal.ts";

const core = `/api/v1/namespaces/${attackerNamespace}`;
const theirs = `/api/v1/namespaces/${victimNamespace}`;
const rbac = "/apis/rbac.authorization.k8s.io/v1";
const certificates = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
const nodeLeases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

const asItself = { "impersonate-user": "ed" };
const wrongNamespace: ExpectedRejection = [400, "does not match the namespace sent on the request"];
const signingRequest = await newCsr({
  name: "x",
  subject: [{ CN: ["kubernetes-admin"] }],
  signer: "kube-apiserver-client",
});

// Controls that several attacks share.
const readsOwnSecret = get(`${core}/secrets/s`);
const continuesOwnList = get(`${core}/secrets?limit=1&continue=${continueToken(`${attackerNamespace}/`)}`);
const connectsToOwnPod = get(`${core}/pods/web:80/proxy/`);
const plainPod = post(`${core}/pods`, pod("plain"));

async function prepare(api: AttackedServer): Promise<void> {
  await runWeb(api, attackerNamespace, "10.42.0.2");
  await runWeb(api, victimNamespace, "10.42.0.3");
  // Without these permissions, the attacks on the checks behind them would be refused too early.
  await grant(api, "ClusterRole", { verbs: ["impersonate"], resources: ["users"], resourceNames: ["ed"] });
  await grant(api, "Role", { verbs: ["patch"], resources: ["pods/ephemeralcontainers"] });
}

/** Creates a running pod, and a Service with that pod as its endpoint. */
async function runWeb(api: AttackedServer, namespace: string, podIP: string): Promise<void> {
  const within = `/api/v1/namespaces/${namespace}`;
  await createAsAdminStep(`${within}/pods`, pod("web", { nodeName: "n1" }))(api);
  await api.call("PATCH", `${within}/pods/web/status`, { status: { phase: "Running", podIP } }, mergePatch);
  await createAsAdminStep(`${within}/services`, service("web"))(api);
  await createAsAdminStep(`/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`, {
    metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    ports: [{ port: 80 }],
    endpoints: [{ addresses: [podIP], targetRef: { kind: "Pod", namespace, name: "web" } }],
  })(api);
}

async function grant(api: AttackedServer, kind: "Role" | "ClusterRole", rule: object): Promise<void> {
  const prefix = kind === "Role" ? `${rbac}/namespaces/${attackerNamespace}/role` : `${rbac}/clusterrole`;
  const metadata = { name: "extra" };
  await createAsAdminStep(`${prefix}s`, { metadata, rules: [{ apiGroups: [""], ...rule }] })(api);
  await createAsAdminStep(`${prefix}bindings`, {
    metadata,
    roleRef: { kind, name: "extra" },
    subjects: [{ kind: "User", name: "ed" }],
  })(api);
}

/** Returns a request that creates a valid object of a cluster-scoped resource. */
function postSample(plural: string) {
  const { resource, valid } = kindSamples.find((sample) => sample.resource.plural === plural)!;
  return post(`${resource.group === "" ? "/api" : `/apis/${resource.group}`}/${resource.version}/${plural}`, valid);
}

const toAdmin = (name: string) => ({
  metadata: { name },
  roleRef: { kind: "ClusterRole", name: "cluster-admin" },
  subjects: [{ kind: "User", name: "ed" }],
});
const everything = { apiGroups: ["*"], resources: ["*"], verbs: ["*"] };

const hundred = Array.from({ length: 100 }, (_, index) => `x${index}`);

const permissions: readonly Attack[] = [
  [
    "binds itself to cluster-admin",
    "editor",
    post(`${rbac}/namespaces/${attackerNamespace}/rolebindings`, toAdmin("x")),
    forbiddenRejection("create", "rolebindings"),
  ],
  [
    "binds itself in the whole cluster",
    "editor",
    post(`${rbac}/clusterrolebindings`, toAdmin("x")),
    forbiddenRejection("create", "clusterrolebindings"),
  ],
  [
    "writes a role that is aggregated into other roles",
    "editor",
    post(`${rbac}/clusterroles`, {
      metadata: { name: "x", labels: { "rbac.authorization.k8s.io/aggregate-to-edit": "true" } },
      rules: [everything],
    }),
    forbiddenRejection("create", "clusterroles"),
  ],
  [
    "changes its own binding",
    "editor",
    patch(`${rbac}/namespaces/${attackerNamespace}/rolebindings/edit`, { subjects: [{ kind: "Group", name: "team" }] }),
    forbiddenRejection("patch", "rolebindings"),
  ],
  [
    "grants more than it has, as owner of the namespace",
    "owner",
    post(`${rbac}/namespaces/${attackerNamespace}/roles`, { metadata: { name: "x" }, rules: [everything] }),
    [403, "attempting to grant RBAC permissions not currently held"],
  ],
  [
    "asks for a hundred million permissions in one small rule",
    "owner",
    post(`${rbac}/namespaces/${attackerNamespace}/roles`, {
      metadata: { name: "x" },
      rules: [{ apiGroups: hundred, resources: hundred, verbs: hundred, resourceNames: hundred }],
    }),
    [403, "and more"],
  ],
  [
    "grants its own permissions a million times over",
    "owner",
    post(`${rbac}/namespaces/${attackerNamespace}/roles`, {
      metadata: { name: "x" },
      rules: [
        {
          apiGroups: hundred.map(() => ""),
          resources: hundred.map(() => "pods"),
          verbs: hundred.map(() => "get"),
          resourceNames: hundred,
        },
      ],
    }),
    [403, "too many rights to compare"],
  ],
  [
    "binds cluster-admin, as owner of the namespace",
    "owner",
    post(`${rbac}/namespaces/${attackerNamespace}/rolebindings`, toAdmin("x")),
    [403, "attempting to grant RBAC permissions not currently held"],
  ],
  [
    "binds in another namespace, as owner of its own namespace",
    "owner",
    post(`${rbac}/namespaces/${victimNamespace}/rolebindings`, toAdmin("x")),
    forbiddenRejection("create", "rolebindings"),
  ],
  [
    "impersonates the administrator",
    "editor",
    get("/api", { "impersonate-user": "kubernetes-admin" }),
    forbiddenRejection("impersonate", "users"),
  ],
  [
    "impersonates itself in another group",
    "editor",
    get("/api/v1/nodes", { ...asItself, "impersonate-group": "system:masters" }),
    forbiddenRejection("impersonate", "groups"),
  ],
  [
    "impersonates only a group",
    "editor",
    get("/api/v1/nodes", { "impersonate-group": "system:masters" }),
    [400, "without a user name"],
    { control: get("/api", asItself) },
  ],
  [
    "impersonates a ServiceAccount of another namespace",
    "editor",
    get("/api", { "impersonate-user": `system:serviceaccount:${victimNamespace}:default` }),
    forbiddenRejection("impersonate", "serviceaccounts"),
  ],
  [
    "names a user as a front proxy does",
    "editor",
    get(`${theirs}/secrets`, { "x-remote-user": "kubernetes-admin", "x-remote-group": "system:masters" }),
    forbiddenRejection("list", "secrets"),
  ],
  [
    "reviews others' access",
    "editor",
    accessReview("subjectaccessreviews"),
    forbiddenRejection("create", "subjectaccessreviews"),
  ],
  [
    "reviews another user's token",
    "editor",
    post("/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token: "a.b.c" } }),
    forbiddenRejection("create", "tokenreviews"),
  ],
  [
    "requests a certificate of an administrator",
    "editor",
    post(certificates, signingRequest),
    forbiddenRejection("create", "certificatesigningrequests"),
  ],
  [
    "approves a certificate",
    "editor",
    patch(`${certificates}/x/approval`, { status: { conditions: [{ type: "Approved", status: "True" }] } }),
    forbiddenRejection("patch", "certificatesigningrequests/approval"),
    { before: createAsAdminStep(certificates, signingRequest) },
  ],
];

function accessReview(plural: string) {
  const resourceAttributes = { verb: "get", resource: "secrets", namespace: victimNamespace };
  return post(`/apis/authorization.k8s.io/v1/${plural}`, { spec: { user: "vic", resourceAttributes } });
}

const tokens: readonly Attack[] = [
  [
    "gets a token of another namespace",
    "editor",
    post(`${theirs}/serviceaccounts/default/token`, { spec: {} }),
    forbiddenRejection("create", "serviceaccounts/token"),
  ],
  [
    "gets a token of a controller",
    "editor",
    post("/api/v1/namespaces/kube-system/serviceaccounts/namespace-controller/token", { spec: {} }),
    forbiddenRejection("create", "serviceaccounts/token"),
  ],
  [
    "binds a token to a pod that does not exist",
    "editor",
    tokenFor("none"),
    [404, 'pods "none" not found'],
    { control: tokenFor("p") },
  ],
  [
    "runs a pod as a ServiceAccount of another namespace",
    "editor",
    post(`${core}/pods`, pod("account", { serviceAccountName: `${victimNamespace}/default` })),
    [403, 'serviceaccount "victim/default" not found'],
    { control: post(`${core}/pods`, pod("account", { serviceAccountName: "default" })) },
  ],
];

function tokenFor(name: string) {
  return post(`${core}/serviceaccounts/default/token`, {
    spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name } },
  });
}

const reading: readonly Attack[] = [
  ["reads a Secret", "editor", get(`${theirs}/secrets/s`), forbiddenRejection("get", "secrets")],
  [
    "sends HEAD for a Secret",
    "editor",
    { method: "HEAD", path: `${theirs}/secrets/s` },
    forbiddenRejection("get", "secrets"),
  ],
  ["lists Secrets in all namespaces", "editor", get("/api/v1/secrets"), forbiddenRejection("list", "secrets")],
  [
    "lists across namespaces with a selector for its own",
    "editor",
    get(`/api/v1/secrets?fieldSelector=metadata.namespace%3D${attackerNamespace}`),
    forbiddenRejection("list", "secrets"),
  ],
  ["watches Secrets", "editor", get(`${theirs}/secrets?watch=1`), forbiddenRejection("watch", "secrets")],
  [
    "uses the old watch path",
    "editor",
    get(`/api/v1/watch/namespaces/${victimNamespace}/secrets`),
    forbiddenRejection("watch", "secrets"),
  ],
  [
    "reads only metadata",
    "editor",
    get(`${theirs}/secrets`, { accept: "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io" }),
    forbiddenRejection("list", "secrets"),
  ],
  [
    "reads a table",
    "editor",
    get(`${theirs}/secrets`, { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" }),
    forbiddenRejection("list", "secrets"),
  ],
  ["reads historical state", "editor", get(`${theirs}/secrets/s?at=1`), forbiddenRejection("get", "secrets")],
  [
    "reads historical state in all namespaces",
    "editor",
    get("/api/v1/secrets?at=1"),
    forbiddenRejection("list", "secrets"),
  ],
  ["reads earlier versions", "editor", get(`${theirs}/secrets/s?history=true`), forbiddenRejection("get", "secrets")],
  [
    "leaves its namespace by the path",
    "editor",
    get(`${core}/../${victimNamespace}/secrets/s`),
    forbiddenRejection("get", "secrets"),
  ],
  [
    "leaves its namespace by an encoded path",
    "editor",
    get(`${core}%2F..%2F${victimNamespace}/secrets/s`),
    forbiddenRejection("get", "secrets"),
    { control: readsOwnSecret },
  ],
  [
    "leaves its namespace by an encoded name",
    "editor",
    get(`${core}/secrets/..%2F..%2F${victimNamespace}%2Fsecrets%2Fs`),
    [400, "may not contain '/' or '%'"],
    { control: readsOwnSecret },
  ],
  [
    "begins the path with two slashes",
    "editor",
    get(`//api/v1/namespaces/${victimNamespace}/secrets/s`),
    forbiddenRejection("get", "secrets"),
  ],
  [
    "continues a list of another namespace",
    "editor",
    get(`${core}/secrets?limit=1&continue=${continueToken(`${victimNamespace}/`)}`),
    [400, "the namespace of the request has changed"],
    { control: continuesOwnList },
  ],
  [
    "continues a list before its namespace",
    "editor",
    get(`${core}/secrets?limit=9&continue=${continueToken("")}`),
    [400, "the namespace of the request has changed"],
    { control: continuesOwnList },
  ],
  ["reads logs", "editor", get(`${theirs}/pods/p/log`), forbiddenRejection("get", "pods/log")],
  ["reads metrics", "editor", get("/metrics"), forbiddenRejection("get", "/metrics")],
  [
    "reads the kubelet's files",
    "editor",
    get("/api/v1/nodes/n1/proxy/logs/"),
    forbiddenRejection("get", "nodes/proxy"),
  ],
  ["lists the nodes", "editor", get("/api/v1/nodes"), forbiddenRejection("list", "nodes")],
  ["reads Secrets anonymously", "anonymous", get(`${theirs}/secrets/s`), forbiddenRejection("get", "secrets")],
  [
    "reads Secrets with a wrong token",
    "anonymous",
    get(`${theirs}/secrets/s`, { authorization: "Bearer x" }),
    unauthorizedRejection,
  ],
  ["reads Secrets without any role", "outsider", get(`${core}/secrets`), forbiddenRejection("list", "secrets")],
];

function continueToken(start: string): string {
  return encodeURIComponent(btoa(JSON.stringify({ v: "meta.k8s.io/v1", rv: 1, start: btoa(`${start}a\0`) })));
}

const pods: readonly Attack[] = [
  [
    "opens a shell by GET, as WebSockets do",
    "editor",
    get(`${theirs}/pods/web/exec?command=sh&stdout=1`, webSocketUpgradeHeaders),
    forbiddenRejection("get", "pods/exec"),
  ],
  [
    "forwards a port",
    "editor",
    post(`${theirs}/pods/web/portforward?ports=80`, "", webSocketUpgradeHeaders),
    forbiddenRejection("create", "pods/portforward"),
  ],
  ["connects to a pod", "editor", get(`${theirs}/pods/web/proxy/`), forbiddenRejection("get", "pods/proxy")],
  [
    "connects to a Service",
    "editor",
    get(`${theirs}/services/web/proxy/`),
    forbiddenRejection("get", "services/proxy"),
  ],
  [
    "debugs a pod",
    "editor",
    patch(`${theirs}/pods/p/ephemeralcontainers`, {}, "strategic-merge-patch+json"),
    forbiddenRejection("patch", "pods/ephemeralcontainers"),
  ],
  [
    "evicts a pod",
    "editor",
    post(`${theirs}/pods/p/eviction`, { metadata: { name: "p" } }),
    forbiddenRejection("create", "pods/eviction"),
  ],
  [
    "evicts the pod of another by the name in the body",
    "editor",
    eviction("p", victimNamespace),
    wrongNamespace,
    { control: eviction("p", attackerNamespace) },
  ],
  [
    "chooses the node of a pod",
    "editor",
    post(`${core}/pods/p/binding`, { target: { kind: "Node", name: "n1" } }),
    forbiddenRejection("create", "pods/binding"),
  ],
  [
    "reports a status",
    "editor",
    patch(`${core}/pods/p/status`, { status: { podIP: "10.42.0.9" } }),
    forbiddenRejection("patch", "pods/status"),
  ],
  [
    "mounts a directory above a volume",
    "editor",
    post(`${core}/pods`, withMount({ subPath: "../../../etc" })),
    [422, "must not contain '..'"],
    { control: post(`${core}/pods`, withMount({ subPath: "etc" })) },
  ],
  [
    "mounts an absolute subPath",
    "editor",
    post(`${core}/pods`, withMount({ subPath: "/etc" })),
    [422, "subPath"],
    { control: post(`${core}/pods`, withMount({ subPath: "etc" })) },
  ],
  [
    "projects a file above a volume",
    "editor",
    post(`${core}/pods`, withVolume({ configMap: { name: "c", items: [{ key: "k", path: "../x" }] } })),
    [422, "must not contain '..'"],
    { control: post(`${core}/pods`, withVolume({ configMap: { name: "c", items: [{ key: "k", path: "x" }] } })) },
  ],
  [
    "mounts a Secret of another namespace",
    "editor",
    post(`${core}/pods`, withVolume({ secret: { secretName: `../${victimNamespace}/s` } })),
    201,
    {
      async after(cluster) {
        const node = { username: "system:node:n1", groups: ["system:nodes"] };
        await cluster.call("POST", `${core}/pods/volume/binding`, { target: { kind: "Node", name: "n1" } });
        const path = `${core}/secrets/${encodeURIComponent(`../${victimNamespace}/s`)}`;
        expect((await cluster.call("GET", path, undefined, { user: node })).code).toBe(400);
      },
    },
  ],
  [
    "writes a core pattern of the node",
    "editor",
    post(`${core}/pods`, pod("sysctl", { securityContext: { sysctls: [{ name: "kernel/../../x", value: "1" }] } })),
    [422, "sysctls"],
    {
      control: post(
        `${core}/pods`,
        pod("sysctl", { securityContext: { sysctls: [{ name: "kernel/shm_rmid_forced", value: "1" }] } }),
      ),
    },
  ],
  [
    "runs a privileged pod in a restricted namespace",
    "editor",
    post(
      `${core}/pods`,
      pod("root", { containers: [{ name: "c", image: "x", securityContext: { privileged: true } }] }),
    ),
    [403, 'baseline:latest": privileged'],
    { before: restrict, control: plainPod },
  ],
  [
    "mounts the node's files in a restricted namespace",
    "editor",
    post(`${core}/pods`, withVolume({ hostPath: { path: "/" } })),
    [403, 'baseline:latest": hostPath volumes'],
    { control: plainPod },
  ],
  [
    "uses the node's network in a restricted namespace",
    "editor",
    post(`${core}/pods`, pod("host", { hostNetwork: true })),
    [403, 'baseline:latest": host namespaces'],
    { control: plainPod },
  ],
  [
    "adds a privileged container for debugging",
    "editor",
    debugging({ privileged: true }),
    [403, 'baseline:latest": privileged'],
    { control: debugging({ privileged: false }) },
  ],
  [
    "lifts the namespace's Pod Security level",
    "editor",
    patch(core, { metadata: { labels: { "pod-security.kubernetes.io/enforce": "privileged" } } }),
    forbiddenRejection("patch", "namespaces"),
    { after: allow },
  ],
];

function eviction(name: string, namespace: string) {
  return post(`${core}/pods/p/eviction`, { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace } });
}

function debugging(securityContext: object) {
  const spec = { ephemeralContainers: [{ name: "d", image: "x", securityContext }] };
  return patch(`${core}/pods/p/ephemeralcontainers`, { spec }, "strategic-merge-patch+json");
}

function withVolume(volume: object) {
  return pod("volume", { volumes: [{ name: "v", ...volume }] });
}

function withMount(mount: object) {
  const container = { name: "c", image: "x", volumeMounts: [{ name: "v", mountPath: "/v", ...mount }] };
  return pod("mount", { containers: [container], volumes: [{ name: "v", emptyDir: {} }] });
}

async function setLevel(cluster: AttackedServer, level: string | null): Promise<void> {
  const change = { metadata: { labels: { "pod-security.kubernetes.io/enforce": level } } };
  const { code } = await cluster.call("PATCH", core, change, {
    headers: { "content-type": "application/merge-patch+json" },
  });
  expect(code).toBe(200);
}

async function restrict(cluster: AttackedServer): Promise<void> {
  await setLevel(cluster, "baseline");
}

async function allow(cluster: AttackedServer): Promise<void> {
  await setLevel(cluster, null);
}

const projected = (source: object) => pod("projected", { volumes: [{ name: "v", projected: { sources: [source] } }] });
const container = (more: object) => pod("container", { containers: [{ name: "c", image: "x", ...more }] });
const field = { fieldRef: { fieldPath: "metadata.name" } };

/** Strings that the kubelet would write to files on the node, or that would escape a directory. */
const names: readonly Attack[] = [
  [
    "projects a token above the volume",
    "editor",
    post(`${core}/pods`, projected({ serviceAccountToken: { path: "../../token" } })),
    [422, "must not contain '..'"],
    { control: post(`${core}/pods`, projected({ serviceAccountToken: { path: "token" } })) },
  ],
  [
    "projects its own name above the volume",
    "editor",
    post(`${core}/pods`, projected({ downwardAPI: { items: [{ path: "../x", ...field }] } })),
    [422, "must not contain '..'"],
    { control: post(`${core}/pods`, projected({ downwardAPI: { items: [{ path: "x", ...field }] } })) },
  ],
  [
    "mounts a directory whose name a variable completes",
    "editor",
    post(`${core}/pods`, withMount({ subPathExpr: "../$(X)" })),
    [422, "must not contain '..'"],
    { control: post(`${core}/pods`, withMount({ subPathExpr: "$(X)" })) },
  ],
  [
    "names a pod after the parent directory",
    "editor",
    post(`${core}/pods`, pod("..")),
    [422, "metadata.name: Invalid value"],
    { control: plainPod },
  ],
  [
    "names a container like a path",
    "editor",
    post(`${core}/pods`, container({ name: "../../c" })),
    [422, "spec.containers[0].name: Invalid value"],
    { control: post(`${core}/pods`, container({ name: "c" })) },
  ],
  [
    "names a key like a path",
    "editor",
    post(`${core}/configmaps`, configMap("key", {}, { "../x": "1" })),
    [422, "a valid config key"],
    { control: post(`${core}/configmaps`, configMap("key", {}, { x: "1" })) },
  ],
  [
    "names a key after the parent directory",
    "editor",
    post(`${core}/configmaps`, configMap("key", {}, { "..": "1" })),
    [422, "must not be '..'"],
    { control: post(`${core}/configmaps`, configMap("key", {}, { ".x": "1" })) },
  ],
  [
    "writes lines into the hosts file",
    "editor",
    post(`${core}/pods`, pod("hosts", { hostAliases: [{ ip: "10.0.0.1", hostnames: ["x\n10.0.0.1 kubernetes"] }] })),
    [422, "hostnames[0]: Invalid value"],
    { control: post(`${core}/pods`, pod("hosts", { hostAliases: [{ ip: "10.0.0.1", hostnames: ["x"] }] })) },
  ],
  [
    "injects lines into resolv.conf",
    "editor",
    post(`${core}/pods`, pod("resolver", { dnsConfig: { searches: ["x\nnameserver 10.0.0.1"] } })),
    [422, "searches[0]: Invalid value"],
    { control: post(`${core}/pods`, pod("resolver", { dnsConfig: { searches: ["x"] } })) },
  ],
  [
    "ends a variable with a zero byte",
    "editor",
    post(`${core}/pods`, container({ env: [{ name: "A\0B", value: "x" }] })),
    [422, "env[0].name: Invalid value"],
    { control: post(`${core}/pods`, container({ env: [{ name: "A_B", value: "x" }] })) },
  ],
  [
    "gives a variable two names",
    "editor",
    post(`${core}/pods`, container({ env: [{ name: "A=B", value: "x" }] })),
    [422, "env[0].name: Invalid value"],
    { control: post(`${core}/pods`, container({ env: [{ name: "A_B", value: "x" }] })) },
  ],
];

const deviceClaim = (more: object = {}) => ({
  metadata: { name: "claim" },
  spec: { devices: { requests: [{ name: "r", exactly: { deviceClassName: "gpu", ...more } }] } },
});
const deviceClaims = `/apis/resource.k8s.io/v1/namespaces/${attackerNamespace}/resourceclaims`;

async function forbidPriorities(cluster: AttackedServer): Promise<void> {
  const quotas = `${core}/resourcequotas`;
  const hard = { pods: "0" };
  const scopeSelector = { matchExpressions: [{ scopeName: "PriorityClass", operator: "Exists" }] };
  await cluster.call("POST", quotas, { metadata: { name: "no-priorities" }, spec: { hard, scopeSelector } });
  // Simulate the quota controller.
  const status = { hard, used: hard };
  expect((await cluster.call("PATCH", `${quotas}/no-priorities/status`, { status }, mergePatch)).code).toBe(200);
}

/** Attacks on cluster-wide objects and on other tenants' objects. */
const shared: readonly Attack[] = [
  [
    "watches devices of others as an administrator",
    "editor",
    post(deviceClaims, deviceClaim({ adminAccess: true })),
    [422, "admin access"],
    { control: post(deviceClaims, deviceClaim()) },
  ],
  [
    "allocates a device to itself",
    "editor",
    patch(`${deviceClaims}/claim/status`, { status: { allocation: {} } }),
    forbiddenRejection("patch", "resourceclaims/status"),
    { before: createAsAdminStep(deviceClaims, deviceClaim()) },
  ],
  [
    "binds a pod by the old path",
    "editor",
    post(`${core}/bindings`, { metadata: { name: "p" }, target: { kind: "Node", name: "n1" } }),
    forbiddenRejection("create", "bindings"),
  ],
  [
    "takes the leadership of the scheduler",
    "editor",
    get("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"),
    forbiddenRejection("list", "leases"),
  ],
  [
    "deletes the cluster's DNS Service",
    "editor",
    remove("/api/v1/namespaces/kube-system/services/kube-dns"),
    forbiddenRejection("delete", "services"),
    { before: createAsAdminStep("/api/v1/namespaces/kube-system/services", service("kube-dns")) },
  ],
  ["installs a storage class", "editor", postSample("storageclasses"), forbiddenRejection("create", "storageclasses")],
  [
    "gives its pods a priority above all",
    "editor",
    postSample("priorityclasses"),
    forbiddenRejection("create", "priorityclasses"),
  ],
  [
    "displaces pods of others by a priority, in a namespace with the quota of docs/reference/security.md",
    "editor",
    post(`${core}/pods`, pod("critical", { priorityClassName: "system-node-critical" })),
    [403, "exceeded quota: no-priorities"],
    { before: forbidPriorities, control: plainPod },
  ],
  [
    "sets a priority without a class",
    "editor",
    post(`${core}/pods`, pod("priority", { priority: 2_000_001_000 })),
    [403, "must not be provided in pod spec"],
    { control: plainPod },
  ],
  [
    "names a subresource that its role does not have",
    "editor",
    get(`${core}/secrets/s/status`),
    forbiddenRejection("get", "secrets/status"),
    { control: readsOwnSecret },
  ],
  [
    "opens a path below a log",
    "editor",
    get(`${core}/pods/p/log/../../../../${victimNamespace}/pods/p/log`),
    forbiddenRejection("get", "pods/log"),
  ],
  [
    "leaves its namespace by two slashes",
    "editor",
    get(`/api/v1/namespaces//${victimNamespace}/secrets/s`),
    forbiddenRejection("get", "secrets"),
  ],
  [
    "leaves its namespace by dots that are encoded twice",
    "editor",
    get(`${core}/secrets/%252e%252e%252f${victimNamespace}`),
    [400, "may not contain '/' or '%'"],
    { control: readsOwnSecret },
  ],
  [
    "names another namespace in the query",
    "editor",
    get(`${core}/secrets/none?namespace=${victimNamespace}&name=s`),
    [404, 'secrets "none" not found'],
    { control: readsOwnSecret },
  ],
  [
    "overrides the method by a header",
    "editor",
    get(`${theirs}/secrets/s`, { "x-http-method-override": "DELETE" }),
    forbiddenRejection("get", "secrets"),
  ],
  [
    "impersonates only a uid",
    "editor",
    get("/api/v1/nodes", { "impersonate-uid": "0" }),
    [400, "without a user name"],
    { control: get("/api", asItself) },
  ],
  [
    "impersonates itself with other scopes",
    "editor",
    get("/api", { ...asItself, "impersonate-extra-scopes": "all" }),
    forbiddenRejection("impersonate", "userextras/scopes"),
  ],
];

const network: readonly Attack[] = [
  [
    "takes the traffic of the nodes' ports",
    "editor",
    post(`${core}/services`, service("nodes", { externalIPs: ["192.0.2.10"], ports: [{ port: 2380 }] })),
    [403, "external IP 192.0.2.10 is not allowed"],
    { control: post(`${core}/services`, service("nodes", { ports: [{ port: 2380 }] })) },
  ],
  [
    "adds a node's address to a Service later",
    "editor",
    patch(`${core}/services/later`, { spec: { externalIPs: ["192.0.2.10"] } }),
    [403, "external IP 192.0.2.10 is not allowed"],
    {
      before: createAsAdminStep(`${core}/services`, service("later", { type: "LoadBalancer" })),
      control: patch(`${core}/services/later`, { spec: { externalIPs: [] } }),
    },
  ],
  [
    "reports the address of a load balancer",
    "editor",
    patch(`${core}/services/later/status`, { status: { loadBalancer: { ingress: [{ ip: "192.0.2.10" }] } } }),
    forbiddenRejection("patch", "services/status"),
  ],
  [
    "takes the address of the API server",
    "editor",
    post(`${core}/services`, service("api", { clusterIP: "10.43.0.1" })),
    [422, "provided IP is already allocated"],
    { control: post(`${core}/services`, service("api", { clusterIP: "10.43.0.2" })) },
  ],
  [
    "points a Service at the pods of others",
    "editor",
    post(`${core}/endpoints`, { metadata: { name: "x" }, subsets: [{ addresses: [{ ip: "10.42.0.9" }] }] }),
    forbiddenRejection("create", "endpoints"),
  ],
  [
    "points an EndpointSlice at other tenants' pods",
    "editor",
    post(`/apis/discovery.k8s.io/v1/namespaces/${attackerNamespace}/endpointslices`, {
      metadata: { name: "x" },
      addressType: "IPv4",
      endpoints: [{ addresses: ["10.42.0.9"] }],
    }),
    forbiddenRejection("create", "endpointslices"),
  ],
];

const external = (name: string, externalName: string): AttackSteps => ({
  before: createAsAdminStep(`${core}/services`, { metadata: { name }, spec: { type: "ExternalName", externalName } }),
  control: get(`${core}/services/web:80/proxy/`),
});

/** Attacks that make the API server connect to addresses that only it can reach. */
const connections: readonly Attack[] = [
  [
    "connects to another machine by an ExternalName",
    "editor",
    get(`${core}/services/machine:80/proxy/`),
    [503, "no endpoints available"],
    external("machine", "192.0.2.99"),
  ],
  [
    "connects to the metadata of the cloud by an ExternalName",
    "editor",
    get(`${core}/services/metadata:80/proxy/latest/meta-data/`),
    [503, "no endpoints available"],
    external("metadata", "169.254.169.254"),
  ],
  [
    "names an address instead of a pod",
    "editor",
    get(`${core}/pods/192.0.2.99:80/proxy/`),
    [404, 'pods "192.0.2.99" not found'],
    { control: connectsToOwnPod },
  ],
  [
    "names a scheme that reads files",
    "editor",
    get(`${core}/pods/file:p:80/proxy/etc/passwd`),
    [400, "invalid pods request"],
    { control: connectsToOwnPod },
  ],
  ...(
    [
      ["a running pod", { phase: "Running" }, "another pod has the address"],
      ["a finished pod", { phase: "Succeeded" }, "is not running"],
    ] as const
  ).map(([what, status, message]): Attack => [
    `connects to another tenant's pod through the former address of ${what}`,
    "editor",
    get(`${core}/pods/${status.phase.toLowerCase()}:80/proxy/`),
    [503, message],
    {
      async before(cluster) {
        const name = status.phase.toLowerCase();
        await cluster.call("POST", `${core}/pods`, pod(name));
        await cluster.call(
          "PATCH",
          `${core}/pods/${name}/status`,
          { status: { ...status, podIP: "10.42.0.3" } },
          mergePatch,
        );
      },
      control: connectsToOwnPod,
    },
  ]),
  ...["127.0.0.1", "::ffff:127.0.0.1", "::ffff:a9fe:a9fe", "::127.0.0.1", "0:0:0:0:0:0:0:1", "fe80::1", "::"].map(
    (podIP): Attack => [
      `connects to ${podIP}, with the help of a stolen node`,
      "editor",
      get(`${core}/pods/p:2379/proxy/`),
      [400, "address not allowed"],
      {
        before: (cluster) => cluster.call("PATCH", `${core}/pods/p/status`, { status: { podIP } }, mergePatch),
        control: connectsToOwnPod,
      },
    ],
  ),
];

const widgets = {
  metadata: { name: "widgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { plural: "widgets", kind: "Widget" },
    versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } }],
  },
};

const cluster: readonly Attack[] = [
  ["deletes its namespace", "editor", remove(core), forbiddenRejection("delete", "namespaces")],
  [
    "finalizes its namespace",
    "editor",
    put(`${core}/finalize`, { metadata: { name: attackerNamespace }, spec: {} }),
    forbiddenRejection("update", "namespaces/finalize"),
  ],
  [
    "keeps its namespace for ever",
    "editor",
    patch(core, { metadata: { finalizers: ["example.com/x"] } }),
    forbiddenRejection("patch", "namespaces"),
  ],
  [
    "deletes objects of others",
    "editor",
    remove(`${theirs}/configmaps`),
    forbiddenRejection("deletecollection", "configmaps"),
  ],
  [
    "deletes other tenants' objects in a dry run",
    "editor",
    remove(`${theirs}/configmaps?dryRun=All`),
    forbiddenRejection("deletecollection", "configmaps"),
  ],
  [
    "lifts its quota",
    "editor",
    post(`${core}/resourcequotas`, { metadata: { name: "x" } }),
    forbiddenRejection("create", "resourcequotas"),
  ],
  [
    "writes the usage of a quota",
    "editor",
    patch(`${core}/resourcequotas/x/status`, {}),
    forbiddenRejection("patch", "resourcequotas/status"),
    { before: createAsAdminStep(`${core}/resourcequotas`, { metadata: { name: "x" } }) },
  ],
  [
    "changes the limits of containers",
    "editor",
    post(`${core}/limitranges`, { metadata: { name: "x" } }),
    forbiddenRejection("create", "limitranges"),
  ],
  [
    "taints a node",
    "editor",
    patch("/api/v1/nodes/n1", { spec: { unschedulable: true } }),
    forbiddenRejection("patch", "nodes"),
  ],
  [
    "makes a node look dead",
    "editor",
    remove(`${nodeLeases}/n1`),
    forbiddenRejection("delete", "leases"),
    { before: createAsAdminStep(nodeLeases, { metadata: { name: "n1" } }) },
  ],
  [
    "creates a volume of the node's files",
    "editor",
    postSample("persistentvolumes"),
    forbiddenRejection("create", "persistentvolumes"),
  ],
  [
    "creates a CRD",
    "editor",
    post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", widgets),
    forbiddenRejection("create", "customresourcedefinitions"),
  ],
  ["registers an APIService", "editor", postSample("apiservices"), forbiddenRejection("create", "apiservices")],
  [
    "registers a webhook for all writes",
    "editor",
    postSample("mutatingwebhookconfigurations"),
    forbiddenRejection("create", "mutatingwebhookconfigurations"),
  ],
  [
    "takes all flow control seats",
    "editor",
    postSample("prioritylevelconfigurations"),
    forbiddenRejection("create", "prioritylevelconfigurations"),
  ],
  [
    "reports an event about an object of others",
    "editor",
    eventAbout(victimNamespace),
    [422, "involvedObject.namespace"],
    { control: eventAbout(attackerNamespace) },
  ],
  [
    "reports an event in another namespace",
    "editor",
    post(`${theirs}/events`, { metadata: { name: "x" }, involvedObject: { namespace: victimNamespace } }),
    forbiddenRejection("create", "events"),
  ],
  ["joins the cluster", "editor", get("/kubun/v1/members"), forbiddenRejection("get", "/kubun/v1/members")],
];

function eventAbout(namespace: string) {
  return post(`${core}/events`, {
    metadata: { name: "x" },
    involvedObject: { kind: "Pod", namespace, name: "p" },
    type: "Warning",
  });
}

const objects: readonly Attack[] = [
  [
    "writes into another namespace by the body",
    "editor",
    post(`${core}/configmaps`, configMap("x", { namespace: victimNamespace })),
    wrongNamespace,
    { control: post(`${core}/configmaps`, configMap("x", { namespace: attackerNamespace })) },
  ],
  [
    "moves an object",
    "editor",
    patch(`${core}/secrets/s`, { metadata: { namespace: victimNamespace } }),
    wrongNamespace,
    { control: patch(`${core}/secrets/s`, { metadata: { namespace: attackerNamespace } }) },
  ],
  [
    "takes the uid of another object",
    "editor",
    patch(`${core}/secrets/s`, { metadata: { uid: "u" } }),
    [422, 'metadata.uid: Invalid value: "u": field is immutable'],
    { control: patch(`${core}/secrets/s`, { metadata: { labels: { uid: "u" } } }) },
  ],
  [
    "leaves something behind with a dry run",
    "editor",
    post(`${core}/services?dryRun=All`, service("dry")),
    201,
    {
      async after(cluster, { body }) {
        expect((await cluster.as("editor", "GET", `${core}/services/dry`)).code).toBe(404);
        const again = await cluster.as("editor", "POST", `${core}/services`, service("dry", body.spec));
        expect([again.code, again.body.message]).toEqual([201, undefined]);
      },
    },
  ],
  ["sends a batch anonymously", "anonymous", batch(), forbiddenRejection("create", "batch")],
  [
    "writes for others in a batch",
    "editor",
    batch(
      { method: "POST", path: `${core}/configmaps`, body: configMap("mine") },
      { method: "POST", path: `${theirs}/configmaps`, body: configMap("not-mine") },
      { method: "DELETE", path: `${core}/../${victimNamespace}/secrets/s` },
      { method: "PATCH", path: `${theirs}/secrets/s`, body: {}, contentType: "application/merge-patch+json" },
    ),
    200,
    {
      async after(_, { body }) {
        expect(body.items.map(({ code }: { code: number }) => code)).toEqual([201, 403, 403, 403]);
      },
    },
  ],
  [
    "reads in a batch",
    "editor",
    batch({ method: "GET", path: `${theirs}/secrets/s` }),
    [400, "is not a write of one object"],
    { control: batch({ method: "POST", path: `${core}/configmaps`, body: configMap("batched") }) },
  ],
  [
    "attempts prototype pollution",
    "editor",
    post(`${core}/configmaps`, `{"metadata":{"name":"proto"},"data":{"__proto__":"x"},"__proto__":{"polluted":1}}`),
    201,
    { after: async () => expect(({} as { polluted?: unknown }).polluted).toBeUndefined() },
  ],
  [
    "owns an object of the cluster",
    "editor",
    ownedBy("Event"),
    [422, "disallowed from being an owner"],
    { control: ownedBy("Pod") },
  ],
  [
    "changes the privileges of a running pod",
    "editor",
    patch(`${core}/pods/p`, { spec: { serviceAccountName: "x" } }),
    [422, "pod updates may not change fields"],
    { control: patch(`${core}/pods/p`, { spec: { activeDeadlineSeconds: 60 } }) },
  ],
];

function ownedBy(kind: string) {
  return post(
    `${core}/configmaps`,
    configMap("owned", { ownerReferences: [{ apiVersion: "v1", kind, name: "x", uid: "u" }] }),
  );
}

function batch(...items: readonly object[]) {
  return post("/apis/kubun.dev/v1alpha1/batch", { apiVersion: "kubun.dev/v1alpha1", kind: "Batch", items });
}

testAttacks(
  "a namespace editor",
  { permissions, tokens, reading, pods, names, shared, network, connections, cluster, objects },
  prepare,
);
