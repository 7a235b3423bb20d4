import { expect, test } from "bun:test";
import { releaseOfLabel } from "#api/application/index.ts";
import { type KubeObject, podSpecOf } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { BackedUpVolume } from "../../../api/kinds/backup.ts";
import { startCommandsOf } from "../../../api/stopped-workloads.ts";
import type { NamespaceRestoreInput } from "#features/backup/api/restore/namespace-plan.ts";
import { planNamespaceCopy } from "./plan.ts";

const object = (kind: string, fields: object, metadata: object = {}): KubeObject => ({
  apiVersion: "v1",
  kind,
  metadata: { namespace: "shop", name: "x", ...metadata },
  ...fields,
});
const gateway = (kind: string, spec: object) => object(kind, { apiVersion: "gateway.networking.k8s.io/v1", spec });
const plan = (objects: readonly KubeObject[], more: Partial<NamespaceRestoreInput> = {}) =>
  planNamespaceCopy({ source: "shop", name: "copy", objects, volumes: [], rules: [], unique: "u", ...more });
const copiesOf = (...input: Parameters<typeof plan>) => plan(...input).planned.map(({ wanted }) => wanted);

const host = (path: string) => ({ hostPath: { path } });
const podWith = (source: object, mount: object = {}, nodeName = "m1") => ({
  spec: {
    nodeName,
    volumes: [{ name: "v", ...source }],
    containers: [{ volumeMounts: [{ name: "v", mountPath: "/data", ...mount }] }],
  },
});
const deployment = (template: object) => object("Deployment", { spec: { template } });
const saved = (path: string, node = "m1", singleFile = false): BackedUpVolume => ({
  name: `${node}:${path}`,
  claim: "",
  hostPath: { path, singleFile },
  node,
  group: "",
  capacityBytes: 0,
  sizeBytes: 1,
  copies: [],
});
const share = { ...saved(""), name: "nfs://nas/srv", hostPath: undefined };

test.each<[object, object, BackedUpVolume | undefined, object]>([
  [host("/srv/"), {}, saved("/srv"), {}],
  [host("/srv/a"), { subPath: "b" }, saved("/srv"), { subPath: "a/b" }],
  [host("/srv"), { subPath: "a" }, saved("/srv/a"), {}],
  [host("/srv/a"), { subPathExpr: "$(POD)" }, saved("/srv"), { subPathExpr: "a/$(POD)" }],
  [host("/srv/db"), {}, saved("/srv/db", "m1", true), { subPath: "file" }],
  [host("/var/log/shop"), {}, undefined, {}],
  [host("/dev/shm/shop"), {}, undefined, {}],
  [{ nfs: { server: "nas", path: "/srv" } }, { subPath: "a" }, share, { subPath: "a" }],
])("a claim replaces %j mounted with %j", (source, mount, volume, expected) => {
  const [claim, pod] = plan([object("Pod", podWith(source, mount))], { volumes: volume ? [volume] : [] }).planned;
  const { name } = claim!.wanted.metadata;
  expect(claim!.volume).toBe(volume);
  expect(pod!.wanted).toHaveProperty("spec.volumes", [{ name, persistentVolumeClaim: { claimName: name } }]);
  expect(pod!.wanted).toHaveProperty("spec.containers.0.volumeMounts", [{ name, mountPath: "/data", ...expected }]);
});

test.each([host("/"), host("/etc/localtime"), { csi: { driver: "smb" } }])("%j becomes read-only", (source) => {
  const template = podWith(source, { readOnly: true });
  expect(copiesOf([deployment(podWith(source))])).toMatchObject([{ spec: { template } }]);
});

test("a reader follows the writer of its directory, and other read-only paths are kept", () => {
  const readers = ["/srv/a", "/srv2"].map((path) => deployment(podWith(host(path), { readOnly: true })));
  const [, inside, outside, writer] = copiesOf([...readers, deployment(podWith(host("/srv")))]).map(podSpecOf);
  expect(inside!.volumes).toEqual(writer!.volumes);
  expect(outside!.volumes).toMatchObject([host("/srv2")]);
});

test("a template gets its own node's files, and only if they belong to the namespace", () => {
  const volumes = [saved("/srv"), saved("/srv", "m2")];
  const receivedWith = (project: string) => {
    const rules = volumes.map(({ name }) => ({ spec: { source: name, action: "Include" as const, project } }));
    return plan([deployment(podWith(host("/srv"), {}, "m2"))], { volumes, rules }).planned[0]!.volume;
  };
  expect(["shop", "victim"].map(receivedWith)).toEqual([volumes[1], undefined]);
});

test.each<[string, KubeObject, object]>([
  [
    "a static volume",
    object("PersistentVolumeClaim", { spec: { volumeName: "nfs", selector: {}, storageClassName: "" } }),
    { storageClassName: "local" },
  ],
  [
    "a load balancer",
    object("Service", { spec: { type: "LoadBalancer", externalIPs: ["192.0.2.1"], ports: [{ nodePort: 30080 }] } }),
    { type: "ClusterIP", ports: [{}] },
  ],
  ["a Service name", object("Service", { spec: { externalName: "db.shop.svc" } }), { externalName: "db.copy.svc" }],
  [
    "the node's ports",
    deployment({ spec: { hostNetwork: true, initContainers: [{ ports: [{ hostPort: 80 }] }] } }),
    { replicas: 0, template: { spec: { initContainers: [{ ports: [{}] }] } } },
  ],
  [
    "an Ingress's hosts",
    object("Ingress", { spec: { rules: [{ host: "*.a" }, {}], tls: [{ hosts: ["*.a"], secretName: "a" }] } }),
    {
      rules: [{ host: "*.a.copy.localhost" }, { host: "default.copy.localhost" }],
      tls: [{ hosts: ["*.a.copy.localhost"] }],
    },
  ],
  [
    "a Gateway's listeners",
    gateway("Gateway", { addresses: [], listeners: [{ port: 80 }, { port: 443, hostname: "a" }, { port: 8080 }] }),
    {
      listeners: [
        { port: 80, hostname: "*.copy.localhost" },
        { port: 443, hostname: "a.copy.localhost" },
      ],
    },
  ],
  [
    "a route's parent",
    gateway("HTTPRoute", { parentRefs: [{ namespace: "shop" }, { namespace: "edge" }] }),
    { parentRefs: [{ namespace: "copy" }, { namespace: "edge" }], hostnames: ["*.copy.localhost"] },
  ],
])("a copy does not share %s", (_, original, spec) => {
  expect(copiesOf([original])[0]).toHaveProperty("spec", spec);
});

test("annotations that claim a name are dropped, and protections are kept", () => {
  const kept = { "nginx.ingress.kubernetes.io/auth-type": "basic" };
  const annotations = { ...kept, "nginx.ingress.kubernetes.io/server-alias": "a", "kubun.dev/network-names": "n/db" };
  expect(copiesOf([object("Ingress", {}, { annotations })])[0]!.metadata.annotations).toEqual(kept);
});

test.each([
  ["db.shop", "db.copy"],
  ["postgres://u:p@db-0.db.shop:5432/x", "postgres://u:p@db-0.db.copy:5432/x"],
  ["other.shop.svc.cluster.local", "other.copy.svc.cluster.local"],
  ["db.shop.example.com mydb.shop db.shopping other.shop", "db.shop.example.com mydb.shop db.shopping other.shop"],
])("%s becomes %s in variables, arguments, ConfigMaps and Secrets", (before, after) => {
  const objectsWith = (text: string) => [
    object("ConfigMap", { data: { "db.shop": text } }),
    object("Secret", { data: { url: btoa(text), binary: btoa(`\xFF ${before}`) } }),
    deployment({ spec: { containers: [{ args: [text], env: [{ name: "DB", value: text }] }] } }),
  ];
  const copies = copiesOf([object("Service", {}, { name: "db" }), ...objectsWith(before)]);
  for (const { metadata: _, ...expected } of objectsWith(after))
    expect(copies.find(({ kind }) => kind === expected.kind)).toMatchObject(expected);
});

test("a copy leaves the Compose networks of its original, and its own policies follow", () => {
  const labels = { "network.compose.kubun.dev/backend": "true" };
  const copies = copiesOf([
    object("NetworkPolicy", { spec: { podSelector: { matchLabels: labels } } }),
    deployment({ metadata: { labels }, spec: {} }),
  ]);
  const policy = copies.find(({ kind }) => kind === "NetworkPolicy");
  const web = copies.find(({ kind }) => kind === "Deployment");

  const own = { "copy.network.compose.kubun.dev/backend": "true" };
  expect(policy).toHaveProperty("spec.podSelector.matchLabels", own);
  expect(web).toHaveProperty("spec.template.metadata.labels", own);
});

test("a copy does not inherit the grants of its original", () => {
  const labels = { team: "a", "network.compose.kubun.dev/backend": "true" };
  expect(copiesOf([object("Namespace", {}, { labels })])[0]!.metadata.labels).toEqual({ team: "a" });
});

test("endpoints that a user has written are named, because they lead to the original's servers", () => {
  expect(plan([object("Endpoints", {})]).planned[0]!.warning).toContain("the same addresses as the original");
});

test("claim templates request local volumes", () => {
  const claim = (storageClassName: string) => ({ spec: { storageClassName } });
  const specWith = (name: string) => ({
    volumeClaimTemplates: [claim(name)],
    template: { spec: { volumes: [{ name: "v", ephemeral: { volumeClaimTemplate: claim(name) } }] } },
  });
  expect(copiesOf([object("StatefulSet", { spec: specWith("nfs") })])).toMatchObject([{ spec: specWith("local") }]);
});

test("a saved directory inside a mount gets a claim and a mount of its own", () => {
  const { planned } = plan([object("Pod", podWith(host("/srv")))], { volumes: [saved("/srv/a/db")] });
  const inner = planned.find(({ volume }) => volume)!.wanted.metadata.name;
  const { containers, volumes } = podSpecOf(planned.at(-1)!.wanted)!;
  expect(containers[0]!.volumeMounts).toMatchObject([{ mountPath: "/data" }, { mountPath: "/data/a/db", name: inner }]);
  expect(volumes).toHaveLength(2);
});

test("a claim with more files than the namespace mounts says so", () => {
  const warningFor = (path: string) =>
    plan([object("Pod", podWith(host(path)))], { volumes: [saved("/srv")] }).planned[0]!.warning;
  expect(["/srv/shop", "/srv"].map((path) => warningFor(path)!.includes("does not mount"))).toEqual([true, false]);
});

test("a custom resource in a k8s.io group is omitted too", () => {
  expect(copiesOf([object("DNSEndpoint", { apiVersion: "externaldns.k8s.io/v1alpha1" })])).toEqual([]);
});

test("what cannot be isolated is omitted and named", () => {
  const custom = ["Database", "Certificate", "SecurityPolicy"].map((kind) => object(kind, { apiVersion: "a.io/v1" }));
  const { planned, omissions } = plan([
    object("Secret", { type: "helm.sh/release.v1" }),
    object("Secret", { data: { manifests: btoa("[{}]") } }, { labels: { [releaseOfLabel]: "a" } }),
    ...custom,
    gateway("TCPRoute", {}),
  ]);
  expect(planned.map(({ wanted }) => wanted.kind)).toEqual(["SecurityPolicy"]);
  expect(omissions.map((text) => text.split(": ")[1])).toEqual([
    "Secret x",
    "Database x, Certificate x",
    "TCPRoute x",
    "Secret x",
  ]);
});

test("a rollback of the copy claims none of the original's volumes", () => {
  const spec = { volumeName: "production", storageClassName: "nfs" };
  const manifests = [
    object("PersistentVolumeClaim", { spec }),
    object("StatefulSet", { spec: { template: { spec: {} }, volumeClaimTemplates: [{ spec }] } }),
  ];
  const data = { manifests: btoa(JSON.stringify(manifests)) };
  const [release] = copiesOf([object("Secret", { data }, { labels: { [releaseOfLabel]: "a" } })]);
  expect(atob((release as Secret).data!["manifests"]!)).not.toMatch(/production|nfs/);
});

test("only the workloads that ran in the original get a start command", () => {
  const scaled = (kind: string, replicas: number) => object(kind, { spec: { replicas, template: { spec: {} } } });
  expect(startCommandsOf(copiesOf([scaled("Deployment", 0)]))).toEqual([]);
  expect(startCommandsOf(copiesOf([scaled("ReplicaSet", 2), scaled("ReplicationController", 3)]))).toEqual([
    "agent scale replicaset/x -n copy --replicas 2",
    "agent scale replicationcontroller/x -n copy --replicas 3",
  ]);
});
