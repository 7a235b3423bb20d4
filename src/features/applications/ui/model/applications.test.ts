import { describe, expect, test } from "bun:test";
import {
  volumeNodeAffinityFor,
  type KubeObject,
  localVolumeAnnotations,
  localVolumeDriver,
  serverLabel,
} from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { wellKnownResources, type Resource } from "#dashboard/model/resources.ts";
import { publishedAddressesOf } from "./addresses.ts";
import { type ApplicationObjects, applicationsOf, statusSummaryOf } from "./applications.ts";
import { nodeFailureOf } from "./node-failure.ts";
import { type ResourceTreeNode, resourceTreeOf } from "./tree.ts";
import { type ClusterInfrastructure, applicationVolumesOf } from "./volumes.ts";

const namespace = "shop";
const compose = { labels: { "compose.kubun.dev/project": "shop" } };
const object = <T = never>(name: string, metadata: object, rest: object = {}) =>
  ({ metadata: { name, namespace, uid: name, ...metadata }, ...rest }) as T & KubeObject;
const ownedBy = (kind: string, name: string) => ({ ownerReferences: [{ kind, name, uid: name, controller: true }] });

const node = (name: string, { ready = "True", labels = {}, spec = {} } = {}): Node =>
  object(name, { labels }, { spec, status: { conditions: [{ type: "Ready", status: ready }] } });
const nodes = [node("m1"), node("m2")];

interface Shape {
  readonly on?: readonly string[];
  readonly spec?: object;
  readonly annotations?: object;
  readonly resource?: Resource;
  readonly podStatus?: object;
}

const conditions = (ready: string) => [
  { type: "ContainersReady", status: "True" },
  { type: "Ready", status: ready },
];
const running = { phase: "Running", containerStatuses: [{ ready: true, state: { running: {} } }] };

/** Returns the service `web`, whose workload reports that all of its pods are ready. */
function web({
  on = ["m1"],
  spec = {},
  annotations,
  resource = wellKnownResources.deployments,
  podStatus,
}: Shape = {}) {
  const podSpec = { containers: [{ name: "web", volumeMounts: [{ name: "data", mountPath: "/data" }] }], ...spec };
  const count = on.length;
  const workload = object("web", compose, {
    spec: { replicas: count, template: { metadata: { labels: { app: "web" } }, spec: podSpec } },
    status: { replicas: count, updatedReplicas: count, readyReplicas: count },
  });
  const owner =
    resource === wellKnownResources.deployments ? ownedBy("ReplicaSet", "web-1") : ownedBy(resource.kind, "web");
  const pods = on.map((nodeName, index): Pod => {
    const status = { ...running, conditions: conditions("True"), ...podStatus };
    const metadata = { ...owner, annotations, labels: { "pod-template-hash": "1" } };
    return object(`web-1-${index}`, metadata, { spec: { ...podSpec, nodeName }, status });
  });
  return { workloads: [[resource, workload] as const], pods };
}

const find = (objects: Partial<ApplicationObjects>) =>
  applicationsOf({ workloads: [], pods: [], services: [], ingresses: [], nodes, releases: [], ...objects });
const partOf = (objects: Partial<ApplicationObjects>) => find(objects)[0]!.parts[0]!;

test("a CronJob's pods are found by owner, whatever their Job is called", () => {
  const jobs = [object("by-hand", ownedBy("CronJob", "report")), object("report-29999999", {})];
  const pods = jobs.map(({ metadata: { name } }) => object<Pod>(`${name}-pod`, ownedBy("Job", name!)));
  const workloads = [
    [wellKnownResources.cronJobs, object("report", compose)] as const,
    ...jobs.map((job) => [wellKnownResources.jobs, job] as const),
  ];
  expect(partOf({ workloads, pods }).pods).toEqual([pods[0]!]);
});

test("workloads are grouped by managing tool, namespace and name", () => {
  const workloads = [
    object("db", compose),
    object("web", compose),
    object("web", { ...compose, namespace: "staging" }),
    object("shop", { labels: { app: "shop", "app.kubernetes.io/managed-by": "agent-deploy" } }),
    object("converted", { ...compose, annotations: { "meta.helm.sh/release-name": "wiki" } }),
    object("plain", { labels: { app: "shop" } }),
  ].map((each) => [wellKnownResources.deployments, each] as const);
  const releases = ["wiki", "crds"].map((name) => object<KubeObject>(`${name}.v1`, { labels: { name } }));
  const lines = find({ workloads, releases }).map(
    (each) => `${each.origin} ${each.namespace}/${each.name}: ${each.parts.map(({ name }) => name).join()}`,
  );
  expect(lines).toEqual([
    "helm shop/crds: ",
    "compose shop/shop: db,web",
    "deploy shop/shop: shop",
    "compose staging/shop: web",
    "helm shop/wiki: converted",
  ]);
});

test("a migration that a rollback did not rerun leaves the application ready, unlike a stopped Job", () => {
  const stateWith = (annotations: object) => {
    const job = object("migrate", { ...compose, annotations }, { spec: { suspend: true } });
    return statusSummaryOf(find({ ...web(), workloads: [...web().workloads, [wellKnownResources.jobs, job]] })[0]!)
      .state;
  };
  expect([stateWith({ "compose.kubun.dev/skipped": "true" }), stateWith({})]).toEqual(["ready", "degraded"]);
});

describe("a service on a dead node is not healthy", () => {
  const dead = [node("m1", { ready: "Unknown" }), node("m2")];
  test("even if its pod and its workload still report ready", () => {
    expect(statusSummaryOf(find(web())[0]!).state).toBe("ready");
    expect(statusSummaryOf(find({ ...web(), nodes: dead })[0]!)).toEqual({ state: "nodeLost", tone: "bad" });
    expect(partOf({ ...web({ on: ["m1", "m2"] }), nodes: dead })).toMatchObject({ state: "degraded", counts: [1, 2] });
  });
  test("for a user who may not list nodes", () => {
    expect(partOf({ ...web({ podStatus: { conditions: conditions("False") } }), nodes: undefined }).state).toBe(
      "nodeLost",
    );
  });
});

test("the resource tree and addresses are derived from Ingress rules and Service selectors, not labels", () => {
  const service = (name: string, app: string, spec = {}, status = {}) =>
    object(name, {}, { spec: { type: "ClusterIP", selector: { app }, ports: [{ port: 80 }], ...spec }, status });
  const rule = (host: string, name: string) => ({ host, http: { paths: [{ backend: { service: { name } } }] } });
  const part = partOf({
    ...web(),
    services: [
      service("web", "web"),
      service("other", "other"),
      service("open", "web", { type: "LoadBalancer" }, { loadBalancer: { ingress: [{ ip: "2001:db8::1" }] } }),
    ],
    ingresses: [object("site", {}, { spec: { rules: [rule("a.example", "web"), rule("b.example", "other")] } })],
  });
  const sets = [1, 0].map((replicas) =>
    object(`web-${replicas}`, ownedBy("Deployment", "web"), { spec: { replicas } }),
  );
  const linesOf = ({ items, children }: ResourceTreeNode): string[] => [
    items.map(({ kind, name }) => `${kind}/${name}`).join(" "),
    ...children.flatMap(linesOf).map((line) => ` ${line}`),
  ];
  expect(linesOf(resourceTreeOf(part, sets))).toEqual([
    "Ingress/site",
    " Service/web Service/open",
    "  Deployment/web",
    "   ReplicaSet/web-1",
    "    Pod/web-1-0",
  ]);
  expect(publishedAddressesOf(part)).toEqual([
    { text: "a.example", url: "https://a.example/" },
    { text: "[2001:db8::1]:80/tcp" },
  ]);
});

const withClaim = { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] };
const withHostPath = { volumes: [{ name: "data", hostPath: { path: "/srv/data" } }] };
const fenced = { "kubun.dev/fence-after": "10s" };
const claim = (annotations = {}) =>
  object("data", { annotations }, { spec: { volumeName: "pv", accessModes: ["ReadWriteOnce"] } });
const volume = (spec: object) =>
  object("pv", {}, { spec: { claimRef: { namespace, name: "data" }, ...spec }, status: { phase: "Bound" } });
const localVolume = volume({
  csi: { driver: localVolumeDriver, volumeHandle: "pv" },
  nodeAffinity: volumeNodeAffinityFor("m1"),
});
const time = "2026-01-02T03:00:00Z";
const backup = object(
  "nightly",
  {},
  {
    spec: {},
    status: {
      phase: "Completed",
      startTime: time,
      volumes: [{ name: "pv", copies: [{ location: "a", snapshotId: "b" }] }],
    },
  },
);
const infrastructure: ClusterInfrastructure = {
  nodes,
  persistentVolumeClaims: [claim()],
  persistentVolumes: [localVolume],
  backups: [],
  backupRules: [],
  volumeReplications: [],
};

describe("the predicted effect of a node failure on a service", () => {
  const server = (name: string) => node(name, { labels: { [serverLabel]: "" } });
  const annotations = { [localVolumeAnnotations.directory]: "replicated.data" };
  const replicatedVolume = {
    metadata: { name: "pv", annotations },
    spec: {
      csi: { driver: localVolumeDriver },
      claimRef: { namespace: "shop" },
      nodeAffinity: volumeNodeAffinityFor("m1"),
    },
  } as never;
  const replicated = (failover: "Automatic" | "Manual"): Partial<ClusterInfrastructure> => ({
    persistentVolumes: [replicatedVolume],
    volumeReplications: [
      {
        metadata: { name: "shop.m1" } as never,
        spec: { namespace: "shop", nodeName: "m1" },
        status: { phase: "Current", standby: "m2", failover },
      },
    ],
  });
  const nfs = { persistentVolumes: [volume({ nfs: {} })] };
  test.each<[string, string | undefined, Shape, Partial<ClusterInfrastructure>]>([
    ["without state", "moves", {}, {}],
    ["without pods", undefined, { on: [] }, {}],
    ["on two nodes", "continues", { on: ["m1", "m2"] }, {}],
    ["with two pods on one node", "moves", { on: ["m1", "m1"] }, {}],
    ["on the only node", "noOtherNode", {}, { nodes: [node("m1")] }],
    [
      "beside a cordoned node",
      "noOtherNode",
      {},
      { nodes: [node("m1"), node("m2", { spec: { unschedulable: true } })] },
    ],
    ["on the only server", "losesQuorum", {}, { nodes: [server("m1"), node("m2")] }],
    ["on one of three servers", "moves", {}, { nodes: ["m1", "m2", "m3"].map(server) }],
    [
      "that selects its node",
      "pinned",
      { spec: { nodeSelector: { "kubernetes.io/hostname": "m1" } } },
      { nodes: undefined },
    ],
    ["with a host path", "movesWithoutFiles", { spec: withHostPath }, {}],
    ["with a local volume", "localVolume", { spec: withClaim }, {}],
    ["with a replicated volume", "failsOver", { spec: withClaim }, replicated("Automatic")],
    ["with a replicated volume but no fence", "localVolume", { spec: withClaim }, replicated("Manual")],
    ["with a ReadWriteOnce claim", "needsConfirmation", { spec: withClaim }, nfs],
    ["with a ReadWriteOnce claim and a fence", "moves", { spec: withClaim, annotations: fenced }, nfs],
    ["in a StatefulSet", "needsConfirmation", { resource: wellKnownResources.statefulSets }, {}],
    ["whose user may not list nodes", "unknown", {}, { nodes: undefined }],
    ["whose user may not list volumes", "unknown", { spec: withClaim }, { persistentVolumes: undefined }],
  ])("%s: %s", (_, outcome, shape, changes) => {
    expect<unknown>(nodeFailureOf(partOf(web(shape)), { ...infrastructure, ...changes })?.outcome).toBe(outcome);
  });
});

test.each<[string, unknown, object, Partial<ClusterInfrastructure>]>([
  ["a claim in a backup", { time }, withClaim, { backups: [backup] }],
  ["a claim in no backup", "none", withClaim, {}],
  ["a claim whose backups the user may not list", "unknown", withClaim, { backups: undefined }],
  [
    "an excluded claim",
    "excluded",
    withClaim,
    { backupRules: [object("r", {}, { spec: { source: "shop/data", action: "Exclude" } })] },
  ],
  ["a host path without a rule", "undecided", withHostPath, {}],
  [
    "a host path in an included directory",
    "none",
    withHostPath,
    { backupRules: [object("r", {}, { spec: { source: "m1:/srv", action: "Include" } })] },
  ],
])("reports the last backup of %s", (_, expected, spec, changes) => {
  const volumes = applicationVolumesOf(find(web({ spec }))[0]!, { ...infrastructure, ...changes });
  expect(volumes).toMatchObject([{ users: ["web"], backup: expected }]);
});
