/**
 * The built-in roles and bindings: upstream's, under the same names, and a few of kubun's own. Controller rules come
 * from their descriptors.
 *
 * @see k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy
 */
import { type Manifest, type ResourceDefinition, resources, snapshotGroup } from "#api/index.ts";
import { thirdPartyKeys, gatewayGroup } from "#api/kubun/index.ts";
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  Role,
  RoleBinding,
  RoleRef,
  Subject,
} from "#api/types/rbac.v1.ts";
import { rbacGroup } from "./rbac-index.ts";

export interface BootstrapPolicy {
  readonly clusterRoles: readonly Manifest<ClusterRole>[];
  readonly clusterRoleBindings: readonly Manifest<ClusterRoleBinding>[];
  readonly roles: readonly Manifest<Role>[];
  readonly roleBindings: readonly Manifest<RoleBinding>[];
}

/** Controller rules, by the name of the controller's ServiceAccount in kube-system. */
export type ControllerRules = ReadonlyMap<
  string,
  readonly {
    readonly apiGroups: readonly string[];
    readonly resources: readonly string[];
    readonly verbs: readonly string[];
    readonly resourceNames?: readonly string[];
  }[]
>;

export const autoUpdateAnnotation = "rbac.authorization.kubernetes.io/autoupdate";
const bootstrapLabels = { "kubernetes.io/bootstrapping": "rbac-defaults" };
const aggregateTo = (role: string) => ({ [`rbac.authorization.k8s.io/aggregate-to-${role}`]: "true" });

const read = "get list watch";
const write = "create delete deletecollection patch update";
const readUpdate = "get list patch update watch";
const core = "core";

const words = (text: string): string[] => text.split(" ");

/** Each argument is a space-separated list. `core` stands for the unnamed API group. */
function rule(verbs: string, groups: string, of: string | string[], names?: string): PolicyRule {
  const apiGroups = words(groups).map((group) => (group === core ? "" : group));
  const rules: PolicyRule = { apiGroups, resources: typeof of === "string" ? words(of) : of, verbs: words(verbs) };
  return names === undefined ? rules : { ...rules, resourceNames: words(names) };
}

const paths = (verbs: string, urls: string): PolicyRule => ({ nonResourceURLs: words(urls), verbs: words(verbs) });

const events = rule("create patch update", "core events.k8s.io", "events");
const reviews = [
  rule("create", "authentication.k8s.io", "tokenreviews"),
  rule("create", "authorization.k8s.io", "subjectaccessreviews"),
];
const approve = (signer: string) => [rule("approve", "certificates.k8s.io", "signers", `kubernetes.io/${signer}`)];

/** Rules for all kubelets. Node-specific checks are in `node-authorizer.ts`. */
export const nodePolicyRules: readonly PolicyRule[] = [
  ...reviews,
  rule(read, core, "services"),
  rule("create get list watch", core, "nodes"),
  rule("patch update", core, "nodes nodes/status"),
  events,
  rule(read, core, "pods"),
  rule("create delete", core, "pods"),
  rule("patch update", core, "pods/status"),
  rule("create", core, "pods/eviction"),
  rule(read, core, "configmaps secrets"),
  rule("get", core, "persistentvolumeclaims persistentvolumes"),
  rule("create get list watch", "certificates.k8s.io", "certificatesigningrequests"),
  rule("create delete get patch update", "coordination.k8s.io", "leases"),
  rule("get", "storage.k8s.io", "volumeattachments"),
  rule("create", core, "serviceaccounts/token"),
  rule("get patch update", core, "persistentvolumeclaims/status"),
  rule(read, "storage.k8s.io", "csidrivers"),
  rule("create delete get patch update", "storage.k8s.io", "csinodes"),
  rule(read, "node.k8s.io", "runtimeclasses"),
  rule("create delete get list update watch", "kubun.dev", "clusterimages"),
  rule("get", core, "nodes/images"),
  rule("create get update", "kubun.dev", "localvolumeinventories"),
  rule("create", core, "nodes/volumes"),
  // A kubelet does not start a pod whose host path is being restored or exists only in a backup.
  rule("list", "kubun.dev", "backuprules restores"),
  // A kubelet deletes the snapshots and standby copies that no VolumeReplication needs any more.
  rule("get", "kubun.dev", "volumereplications"),
  rule("get", "resource.k8s.io", "resourceclaims"),
  rule(read, "certificates.k8s.io", "clustertrustbundles"),
  rule("create get list watch", "certificates.k8s.io", "podcertificaterequests"),
];

const legacyWorkloads =
  "daemonsets deployments deployments/scale ingresses networkpolicies replicasets replicasets/scale replicationcontrollers/scale";

type GatheredRole = "view" | "edit" | "admin";

/**
 * Derives a role's rules from the `roles` field of the kind definitions, with one rule per API group and access type.
 */
function rulesOfKinds(role: GatheredRole): readonly PolicyRule[] {
  const names =
    (access: "read" | "write", subresources: readonly string[]) => (definitions: readonly ResourceDefinition[]) =>
      definitions
        .filter(({ roles }) => roles?.[access] === role)
        .flatMap((each) => [
          each.plural,
          ...each.subresources
            .filter(({ name }) => subresources.includes(name))
            .map(({ name }) => `${each.plural}/${name}`),
        ]);
  const readable = names("read", ["scale", "status"]);
  const writable = names("write", ["scale"]);
  return [...Map.groupBy(resources, ({ group }) => group || core)].flatMap(([group, definitions]) =>
    [rule(read, group, readable(definitions)), rule(write, group, writable(definitions))].filter(
      (each) => each.resources!.length > 0,
    ),
  );
}

const gatewayKinds = "backendtlspolicies gateways grpcroutes httproutes referencegrants tlsroutes";

/**
 * The remaining rules in upstream's roles: subresources with other kinds, unstored resources, and the legacy
 * `extensions` group.
 */
const otherRules: Readonly<Record<GatheredRole, readonly PolicyRule[]>> = {
  view: [
    rule(read, core, "bindings pods/log"),
    rule(read, "metrics.k8s.io", "nodes pods"),
    rule(read, "kubun.dev", "routereports servicetraffic"),
    rule(read, gatewayGroup, gatewayKinds),
    rule(read, snapshotGroup, "volumesnapshots"),
    rule(
      read,
      "extensions",
      `${legacyWorkloads} daemonsets/status deployments/status ingresses/status replicasets/status`,
    ),
  ],
  edit: [
    rule(read, core, "pods/attach pods/exec pods/portforward pods/proxy services/proxy"),
    rule(write, core, "pods/attach pods/exec pods/portforward pods/proxy services/proxy"),
    rule("create", core, "pods/eviction serviceaccounts/token"),
    rule("impersonate", core, "serviceaccounts"),
    rule(write, "apps", "deployments/rollback"),
    rule("create delete get update", "kubun.dev", "images"),
    rule("create delete get list watch", "kubun.dev", "releaserequests"),
    rule(write, gatewayGroup, gatewayKinds),
    rule(write, snapshotGroup, "volumesnapshots"),
    rule(write, "extensions", `${legacyWorkloads} deployments/rollback`),
  ],
  admin: [rule("create", "authorization.k8s.io", "localsubjectaccessreviews")],
};

const signerNames = ["legacy-unknown", "kubelet-serving", "kube-apiserver-client", "kube-apiserver-client-kubelet"];

const plainRoles: Readonly<Record<string, readonly PolicyRule[]>> = {
  "cluster-admin": [rule("*", "*", "*"), paths("*", "*")],
  "system:discovery": [
    paths("get", "/api /api/* /apis /apis/* /healthz /livez /openapi /openapi/* /readyz /version /version/"),
  ],
  "system:basic-user": [
    rule("create", "authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews"),
    rule("create", "authentication.k8s.io", "selfsubjectreviews"),
  ],
  "system:public-info-viewer": [paths("get", "/healthz /livez /readyz /version /version/")],
  // Each batch item is authorized separately.
  "kubun:batch": [rule("create", "kubun.dev", "batch")],
  // A joining node has no identity yet, and a worker's certificate may have expired. The handlers check a token or
  // signature.
  "kubun:join": [
    paths("get", "/kubun/v1/ca"),
    paths("post", "/kubun/v1/join /kubun/v1/membership /kubun/v1/certificates"),
  ],
  // The handler requires permission to impersonate the new user, and creates the binding as its caller.
  "kubun:user-requester": [paths("post", "/kubun/v1/users")],
  // Any kind can be the source of a problem.
  "kubun:alerts": [
    rule("list watch", "*", "*"),
    rule("patch", "kubun.dev", "alertreceivers/status"),
    paths("get", "/kubun/v1/certificates/nodes /kubun/v1/members /kubun/v1/snapshots/schedule"),
  ],
  // No subject is bound to this role by default, because it lets its holder decide which image every node runs for any
  // image name.
  "kubun:image-pusher": [
    rule("create get list update", "kubun.dev", "clusterimages"),
    rule("create get update", "kubun.dev", "images"),
  ],
  "kubun:image-delegate": [
    rule("create delete get list update", "kubun.dev", "clusterimages"),
    rule("get", core, "namespaces"),
    rule("list", core, "nodes"),
  ],
  "kubun:network-policies": [
    rule("list watch", core, "namespaces pods"),
    rule("list watch", "networking.k8s.io", "networkpolicies"),
  ],
  "kubun:node": [
    paths("get", "/kubun/v1/revocations /kubun/v1/servers /kubun/v1/upgrade/binaries/*"),
    paths("post", "/kubun/v1/leave /kubun/v1/promotion /kubun/v1/certificates/nodes /kubun/v1/upgrade/reports"),
    paths("post", "/kubun/v1/heartbeat /kubun/v1/rotation/reports"),
    paths("get", "/kubun/v1/tunnel /kubun/v1/tunnel/*"),
  ],
  "kubun:node-autoscaler": [
    events,
    rule("list update watch", "kubun.dev", "nodepools nodepools/status"),
    rule("delete list update watch", core, "nodes"),
    rule("create", core, "pods/eviction"),
    paths("post", "/kubun/v1/tokens"),
    // Nodes with backups, snapshots, standby copies or loaded images are not scaled down.
    rule("list", "kubun.dev", "backups clusterimages localvolumeinventories volumereplications"),
    rule("list", "snapshot.storage.k8s.io", "volumesnapshotcontents"),
    // Placement simulation needs everything that the scheduler reads.
    rule(
      "list watch",
      core,
      "namespaces persistentvolumeclaims persistentvolumes pods replicationcontrollers services",
    ),
    rule("list watch", "apps", "daemonsets replicasets statefulsets"),
    rule("list watch", "policy", "poddisruptionbudgets"),
    rule("list watch", "resource.k8s.io", "deviceclasses devicetaintrules resourceclaims resourceslices"),
    rule("list watch", "storage.k8s.io", "csidrivers csinodes csistoragecapacities storageclasses volumeattachments"),
  ],
  "kubun:service-traffic": [
    rule("list watch", "kubun.dev", "servicetraffic"),
    rule("patch", "kubun.dev", "servicetraffic/status"),
  ],
  "system:monitoring": [
    paths("get", "/healthz /healthz/* /livez /livez/* /metrics /metrics/slis /readyz /readyz/*"),
    rule("get", core, "nodes/metrics"),
  ],
  "system:service-account-issuer-discovery": [
    paths(
      "get",
      "/.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks /openid/v1/jwks/",
    ),
  ],
  "system:cluster-trust-bundle-discovery": [rule(read, "certificates.k8s.io", "clustertrustbundles")],
  "system:auth-delegator": reviews,
  "system:kube-aggregator": [rule(read, core, "endpoints services")],
  "system:heapster": [rule(read, core, "events namespaces nodes pods"), rule(read, "extensions", "deployments")],
  "system:node": nodePolicyRules,
  "system:node-bootstrapper": [rule("create get list watch", "certificates.k8s.io", "certificatesigningrequests")],
  "system:node-problem-detector": [rule("get", core, "nodes"), rule("patch", core, "nodes/status"), events],
  "system:node-proxier": [
    rule("list watch", core, "endpoints services"),
    rule(read, core, "nodes"),
    events,
    rule("list watch", "discovery.k8s.io", "endpointslices"),
    rule("list watch", "networking.k8s.io", "servicecidrs"),
  ],
  "system:kubelet-api-admin": [
    rule(read, core, "nodes"),
    rule("proxy", core, "nodes"),
    rule(
      "*",
      core,
      "nodes/configz nodes/healthz nodes/log nodes/metrics nodes/pods nodes/proxy nodes/spec nodes/stats",
    ),
  ],
  "system:kube-controller-manager": [
    events,
    rule("create", "coordination.k8s.io", "leases"),
    rule("get update", "coordination.k8s.io", "leases", "kube-controller-manager"),
    rule("create", core, "secrets serviceaccounts"),
    rule("delete", core, "secrets"),
    rule("get", core, "configmaps namespaces secrets serviceaccounts"),
    rule("update", core, "secrets serviceaccounts"),
    ...reviews,
    rule("list watch", "*", "*"),
    rule("create", core, "serviceaccounts/token"),
  ],
  "system:kube-scheduler": [
    events,
    rule("create", "coordination.k8s.io", "leases"),
    rule("get list update watch", "coordination.k8s.io", "leases", "kube-scheduler"),
    rule(read, core, "nodes"),
    rule("delete get list watch", core, "pods"),
    rule("create", core, "bindings pods/binding"),
    rule("patch update", core, "pods/status"),
    rule(read, core, "replicationcontrollers services"),
    rule(read, "apps extensions", "replicasets"),
    rule(read, "apps", "statefulsets"),
    rule(read, "policy", "poddisruptionbudgets"),
    rule(read, core, "persistentvolumeclaims persistentvolumes"),
    ...reviews,
    rule(read, "storage.k8s.io", "csidrivers csinodes csistoragecapacities volumeattachments"),
    rule(read, core, "namespaces"),
    rule(read, "resource.k8s.io", "deviceclasses devicetaintrules resourceslices"),
    rule(readUpdate, "resource.k8s.io", "resourceclaims"),
    rule("patch update", "resource.k8s.io", "resourceclaims/binding resourceclaims/status"),
    rule("update", core, "pods/finalizers"),
    rule(read, "scheduling.k8s.io", "podgroups"),
  ],
  "system:volume-scheduler": [
    rule(readUpdate, core, "persistentvolumes"),
    rule(read, "storage.k8s.io", "storageclasses"),
    rule(readUpdate, core, "persistentvolumeclaims"),
  ],
  "system:kube-dns": [rule("list watch", core, "endpoints services")],
  "system:persistent-volume-provisioner": [
    rule("create delete get list watch", core, "persistentvolumes"),
    rule(readUpdate, core, "persistentvolumeclaims"),
    rule(read, "storage.k8s.io", "storageclasses"),
    rule("watch", core, "events"),
    events,
  ],
  "system:certificates.k8s.io:certificatesigningrequests:nodeclient": [
    rule("create", "certificates.k8s.io", "certificatesigningrequests/nodeclient"),
  ],
  "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient": [
    rule("create", "certificates.k8s.io", "certificatesigningrequests/selfnodeclient"),
  ],
  ...Object.fromEntries(
    signerNames.map((name) => [`system:certificates.k8s.io:${name}-approver`, approve(name)] as const),
  ),
  "kubun:dns": [
    rule("list watch", core, "namespaces services"),
    rule("list watch", "discovery.k8s.io", "endpointslices"),
    rule("list watch", "kubun.dev", "dnsconfigs"),
  ],
  "kubun:ingress": [
    rule("list watch", "networking.k8s.io", "ingresses ingressclasses"),
    rule("list watch", gatewayGroup, `gatewayclasses ${gatewayKinds}`),
    rule("list watch", core, "namespaces"),
    rule("list watch", "kubun.dev", "hostclaims"),
    rule("list watch", "apiextensions.k8s.io", "customresourcedefinitions"),
    ...thirdPartyKeys.routePolicies.map(({ group, plural }) => rule("list watch", group, plural)),
  ],
};

/** Each row is a role name, the label that it selects, and the label that aggregates it into another role. */
const gatheringRoles: readonly (readonly [string, Record<string, string>, Record<string, string>])[] = [
  ["admin", aggregateTo("admin"), {}],
  ["edit", aggregateTo("edit"), aggregateTo("admin")],
  ["view", aggregateTo("view"), aggregateTo("edit")],
];

const user = (name: string): Subject => ({ kind: "User", apiGroup: rbacGroup, name });
const group = (name: string): Subject => ({ kind: "Group", apiGroup: rbacGroup, name });
const account = (name: string): Subject => ({ kind: "ServiceAccount", name, namespace: "kube-system" });

const requestRoles = "system:certificates.k8s.io:certificatesigningrequests";

/** Each row is a binding name, its subjects, and the ClusterRole if its name differs. */
const clusterBindings: readonly (readonly [string, readonly Subject[], string?])[] = [
  ["cluster-admin", [group("system:masters")]],
  ["system:monitoring", [group("system:monitoring")]],
  ["system:discovery", [group("system:authenticated")]],
  ["system:basic-user", [group("system:authenticated")]],
  ["system:public-info-viewer", [group("system:authenticated"), group("system:unauthenticated")]],
  ["system:service-account-issuer-discovery", [group("system:serviceaccounts")]],
  ["system:cluster-trust-bundle-discovery", [group("system:serviceaccounts")]],
  ["system:node-proxier", [user("system:kube-proxy")]],
  ["system:kube-controller-manager", [user("system:kube-controller-manager")]],
  ["system:kube-dns", [account("kube-dns")]],
  ["system:kube-scheduler", [user("system:kube-scheduler")]],
  ["system:volume-scheduler", [user("system:kube-scheduler")]],
  // No subjects, because the node authorizer replaces this binding. Upstream keeps the empty binding too.
  ["system:node", []],
  ["kubun:alerts", [user("system:alerts")]],
  ["kubun:batch", [group("system:authenticated")]],
  ["kubun:dns", [user("system:dns")]],
  ["kubun:image-delegate", [group("kubun:image-delegates")]],
  ["kubun:ingress", [user("system:kube-proxy")]],
  ["kubun:join", [group("system:authenticated"), group("system:unauthenticated")]],
  ["kubun:user-requester", [group("system:authenticated")]],
  ["kubun:network-policies", [user("system:kube-proxy")]],
  ["kubun:node", [group("system:nodes")]],
  ["kubun:node-autoscaler", [user("system:node-autoscaler")]],
  ["kubun:node-certificate-renewal", [group("system:nodes")], `${requestRoles}:selfnodeclient`],
  ["kubun:service-traffic", [user("system:kube-proxy")]],
];

const authenticationConfig = "extension-apiserver-authentication";

/** Each row is a namespace, role name, rules, subjects, and the binding name if it differs. */
const localRoles: readonly (readonly [string, string, readonly PolicyRule[], readonly Subject[], string?])[] = [
  [
    "kube-system",
    "extension-apiserver-authentication-reader",
    [rule(read, core, "configmaps", authenticationConfig)],
    [user("system:kube-controller-manager"), user("system:kube-scheduler")],
    "system:extension-apiserver-authentication-reader",
  ],
  [
    "kube-system",
    "system:controller:token-cleaner",
    [rule("delete get list watch", core, "secrets"), events],
    [account("token-cleaner")],
  ],
  ["kube-system", "system:controller:bootstrap-signer", [rule(read, core, "secrets")], [account("bootstrap-signer")]],
  [
    "kube-public",
    "system:controller:bootstrap-signer",
    [rule(`create ${read}`, core, "configmaps"), rule("update", core, "configmaps", "cluster-info"), events],
    [account("bootstrap-signer")],
  ],
  // New nodes have no identity yet. The ConfigMap is not secret: it contains only the API server's address and CA
  // certificate.
  ["kube-public", "kubun:cluster-info", [rule("get", core, "configmaps", "cluster-info")], [user("system:anonymous")]],
  ...["kube-controller-manager", "kube-scheduler"].map((name) => {
    const rules = [rule("create get list update watch", "coordination.k8s.io", "leases")];
    return ["kube-system", `system::leader-locking-${name}`, rules, [user(`system:${name}`), account(name)]] as const;
  }),
];

export function bootstrapPolicy(controllers: ControllerRules): BootstrapPolicy {
  const controllerNames = [...controllers.keys()];
  return {
    clusterRoles: [
      ...Object.entries(plainRoles).map(([name, rules]) => ({ metadata: metadata(name), rules: [...rules] })),
      ...(["admin", "edit", "view"] as const).map((role) => ({
        metadata: metadata(`system:aggregate-to-${role}`, aggregateTo(role)),
        rules: [...rulesOfKinds(role), ...otherRules[role]],
      })),
      ...gatheringRoles.map(([name, matchLabels, labels]) => ({
        metadata: metadata(name, labels),
        rules: [],
        aggregationRule: { clusterRoleSelectors: [{ matchLabels }] },
      })),
      ...controllerNames.map((name) => ({
        metadata: metadata(controllerRole(name)),
        rules: controllers.get(name)!.map(({ apiGroups, resources, verbs, resourceNames }) => ({
          apiGroups: [...apiGroups],
          resources: [...resources],
          verbs: [...verbs],
          ...(resourceNames ? { resourceNames: [...resourceNames] } : {}),
        })),
      })),
    ],
    clusterRoleBindings: [
      ...clusterBindings.map(([name, subjects, role = name]) => clusterBinding(name, role, subjects)),
      ...controllerNames.map((name) => clusterBinding(controllerRole(name), controllerRole(name), [account(name)])),
    ],
    roles: localRoles.map(([namespace, name, rules]) => ({
      metadata: { ...metadata(name), namespace },
      rules: [...rules],
    })),
    roleBindings: localRoles.map(([namespace, role, , subjects, name = role]) => ({
      metadata: { ...metadata(name), namespace },
      roleRef: roleRef("Role", role),
      subjects: [...subjects],
    })),
  };
}

const controllerRole = (name: string): string => `system:controller:${name}`;

function metadata(name: string, labels: Record<string, string> = {}) {
  return {
    name,
    labels: { ...bootstrapLabels, ...labels },
    annotations: { [autoUpdateAnnotation]: "true" },
  };
}

const roleRef = (kind: string, name: string): RoleRef => ({ apiGroup: rbacGroup, kind, name });

function clusterBinding(name: string, role: string, subjects: readonly Subject[]): Manifest<ClusterRoleBinding> {
  return {
    metadata: metadata(name),
    roleRef: roleRef("ClusterRole", role),
    ...(subjects.length === 0 ? {} : { subjects: subjects.map((subject) => ({ ...subject })) }),
  };
}
