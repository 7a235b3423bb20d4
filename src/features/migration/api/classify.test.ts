import { describe, expect, test } from "bun:test";
import { classify } from "./classify.ts";
import type { OldObject, Unread } from "./objects.ts";

const object = (apiVersion: string, kind: string, name: string, fields: object = {}, metadata: object = {}) =>
  ({ apiVersion, kind, metadata: { name, namespace: "shop", ...metadata }, ...fields }) as OldObject;
const global = (apiVersion: string, kind: string, name: string, fields: object = {}, metadata: object = {}) =>
  object(apiVersion, kind, name, fields, { namespace: undefined, ...metadata });

function ingress(annotations: object = {}, ingressClassName: string | null = "traefik", name = "web", port = 80) {
  const paths = [{ path: "/", pathType: "Prefix", backend: { service: { name: "web", port: { number: port } } } }];
  const spec = { ingressClassName: ingressClassName ?? undefined, rules: [{ host: `${name}.test`, http: { paths } }] };
  return object("networking.k8s.io/v1", "Ingress", name, { spec }, { annotations });
}
const service = (annotations: object = {}, spec: object = {}, name = "web") =>
  object("v1", "Service", name, { spec: { ports: [{ port: 80 }], ...spec } }, { annotations });
function deployment(spec: object = {}, container: object = {}, metadata: object = {}) {
  const labels = { app: "web" };
  const template = { metadata: { labels }, spec: { containers: [{ name: "a", image: "web", ...container }], ...spec } };
  return object("apps/v1", "Deployment", "web", { spec: { selector: { matchLabels: labels }, template } }, metadata);
}
const traefik = (kind: string, name: string, spec: object, group = "traefik.io") =>
  object(`${group}/v1alpha1`, kind, name, { spec });
const route = (fields: object = {}) => traefik("IngressRoute", "r", { routes: [{ match: "Host(`a`)", ...fields }] });
const chartConfig = (spec: object) => object("helm.cattle.io/v1", "HelmChartConfig", "traefik", { spec });
const values = (valuesContent: string) => chartConfig({ valuesContent });
const traefikPod = (container: object) =>
  deployment({}, { image: "rancher/mirrored-library-traefik:3.3", ...container });
const claim = (storageClassName: string) =>
  object("v1", "PersistentVolumeClaim", "data", {
    spec: { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
  });
const hostPath = (path: string) =>
  deployment({ volumes: [{ name: "v", hostPath: { path } }] }, { volumeMounts: [{ name: "v", mountPath: "/v" }] });
const corefile = (more: string, upstream = "/etc/resolv.conf") => {
  const Corefile = `.:53 {\n  hosts /etc/coredns/NodeHosts {\n    ttl 60\n  }\n  forward . ${upstream}\n}\nimport *.server\n${more}`;
  return object("v1", "ConfigMap", "coredns", { data: { Corefile } }, { namespace: "kube-system" });
};
const pool = (spec: object = {}) =>
  object("metallb.io/v1beta1", "IPAddressPool", "lan", { spec: { addresses: ["10.0.0.1 - 10.0.0.9"], ...spec } });

const ofTraefik = (name: string, value: string) => ({ [`traefik.ingress.kubernetes.io/${name}`]: value });
const ofNginx = (name: string) => ({ [`nginx.ingress.kubernetes.io/${name}`]: "1" });

/** The causes of the first object. An exclamation mark follows a protection. */
function causesOf(objects: readonly OldObject[], unread: readonly Unread[] = []): string {
  const { findings } = classify(objects, unread).objects[0]!;
  return findings.map(({ cause, isProtection }) => cause + (isProtection ? "!" : "")).join(" ");
}

describe("a protection of all routes fails the check, which suggests no command that would serve them", () => {
  const allowList = "ports: {websecure: {middlewares: [shop-lan@kubernetescrd]}}";
  const flag = "--entryPoints.websecure.http.middlewares=shop-lan@kubernetescrd";
  const toml = '[entryPoints.web.http]\n  middlewares = ["lan@file"]\n';
  test.each([
    ["entry point middlewares in chart values", values(allowList)],
    ["the same in newer charts", values("ports: {web: {http: {middlewares: [a]}}}")],
    ["additional arguments", values(`additionalArguments: ["${flag}"]`)],
    ["structured values", chartConfig({ values: { ports: { web: { middlewares: ["a"] } } } })],
    ["default TLS options in values", values("tlsOptions: {default: {clientAuth: {secretNames: [ca]}}}")],
    ["source ranges in values", values("service: {loadBalancerSourceRanges: [10.0.0.0/8]}")],
    ["values in a Secret", chartConfig({ valuesSecrets: [{ name: "v" }] })],
    ["invalid values", values("a: [")],
    ["a flag", traefikPod({ args: [flag] })],
    ["a variable", traefikPod({ env: [{ name: "TRAEFIK_ENTRYPOINTS_WEB_HTTP_MIDDLEWARES", value: "a" }] })],
    ["a configuration file", traefikPod({ args: ["--configFile=/config/t.yaml"] })],
    ["a TOML file", object("v1", "ConfigMap", "traefik-config", { data: { static: toml } })],
    ["a malformed Deployment", traefikPod({ args: flag })],
    ["a Service that only a tunnel reaches", service({}, {}, "traefik")],
    ["the default TLSOption", traefik("TLSOption", "default", { clientAuth: { secretNames: ["ca"] } })],
    ["the same in the old group", traefik("TLSOption", "default", {}, "traefik.containo.us")],
    [
      "an Argo CD Application",
      object("argoproj.io/v1alpha1", "Application", "edge", {
        spec: { source: { chart: "traefik", helm: { values: `${allowList}\nb: c\n` } } },
      }),
    ],
  ])("%s", (_, setting) => {
    for (const name of ["traefik", "internal", null]) {
      const report = classify([ingress({}, name), setting], []);
      expect(report.ok).toBe(false);
      expect(report.objects[0]!.findings).toContainEqual(expect.objectContaining({ isProtection: true }));
      expect(JSON.stringify(report)).not.toContain("class-aliases");
    }
  });

  test("an allow list in the ingress-nginx ConfigMap", () => {
    const data = { "whitelist-source-range": "10.0.0.0/8", "use-gzip": "true", "enable-modsecurity": "false" };
    const settings = object("v1", "ConfigMap", "ingress-nginx-controller", { data });
    expect(causesOf([ingress({}, "nginx"), settings])).toBe("ProxyProtection!");
    expect(classify([settings], []).objects[0]!.findings.map(({ detail }) => detail)).toEqual([
      "whitelist-source-range",
      expect.stringContaining("kubun.dev/compression"),
    ]);
  });

  test("settings that could not be read", () => {
    const unread = [{ source: "helmchartconfigs.helm.cattle.io", reason: "forbidden", mayProtectRoutes: true }];
    expect(causesOf([ingress({}, null)], unread)).toBe("HiddenProtection!");
    expect(JSON.stringify(classify([ingress()], unread))).not.toContain("class-aliases");
  });
});

const lan = traefik("Middleware", "lan", { ipAllowList: {} });
const owned = { ownerReferences: [{ apiVersion: "a/v1", kind: "A", name: "a", uid: "1", controller: true }] };
const packaged = {
  annotations: { "meta.helm.sh/release-name": "traefik", "meta.helm.sh/release-namespace": "kube-system" },
};
const ofAddon = (name: string) =>
  deployment(
    {},
    {},
    {
      annotations: {
        "objectset.rio.cattle.io/owner-gvk": "k3s.cattle.io/v1, Kind=Addon",
        "objectset.rio.cattle.io/owner-name": name,
      },
    },
  );
const stockArgs = ["--entryPoints.web.address=:8000/tcp", "--entryPoints.websecure.http.tls=true"];
const stockTraefik = deployment({}, { image: "rancher/mirrored-library-traefik:3.3", args: stockArgs }, packaged);

test.each<[string, string, ...OldObject[]]>([
  ["a plain Deployment", "Unchanged", deployment()],
  ["an Ingress without a class", "Unchanged", ingress({}, null), service()],
  ["an Ingress behind k3s's own Traefik", "ClassAlias", ingress(), stockTraefik],
  ["k3s's own Traefik", "BuiltIn", stockTraefik, ingress()],
  ["k3s's own Traefik with an IngressRoute", "TraefikNeeded", stockTraefik, route()],
  ["an IngressRoute", "TraefikNeeded", route()],
  ["an Ingress beside an IngressRoute", "TraefikNeeded", ingress(), route()],
  ["a route with a middleware", "TraefikNeeded!", route({ middlewares: [{ name: "lan" }] }), lan],
  ["a dangling middleware", "TraefikNeeded! MiddlewareMissing!", route({ middlewares: [{ name: "sso" }] }), lan],
  [
    "a middleware annotation",
    "TraefikProtection!",
    ingress(ofTraefik("router.middlewares", "shop-lan@kubernetescrd")),
    lan,
  ],
  [
    "a middleware from a file",
    "TraefikProtection! MiddlewareMissing!",
    ingress(ofTraefik("router.middlewares", "a@file")),
  ],
  ["a private entry point", "TraefikProtection!", ingress(ofTraefik("router.entrypoints", "lan"))],
  ["a plugin", "TraefikNeeded!", traefik("Middleware", "m", { plugin: { geoblock: {} } })],
  ["a harmless middleware", "TraefikNeeded", traefik("Middleware", "m", { compress: {} })],
  ["Traefik 2 matchers", "TraefikNeeded TraefikOldSyntax", route({ match: "Host(`a`, `b`)" })],
  [
    "a Traefik 2 allow list",
    "TraefikNeeded! TraefikOldGroup!",
    traefik("Middleware", "m", { ipWhiteList: { sourceRange: ["10.0.0.0/8"] } }, "traefik.containo.us"),
  ],
  ["a Service's scheme", "BackendProtocol", ingress({}, null), service(ofTraefik("service.serversscheme", "https"))],
  ["a backend on port 443", "BackendProtocol", ingress({}, null, "web", 443)],
  ["a scheme on the Ingress", "AnnotationIgnored", ingress(ofTraefik("service.serversscheme", "https"), null)],
  ["a Service's sticky cookie", "TraefikNeeded", ingress(), service(ofTraefik("service.sticky.cookie", "true"))],
  [
    "an external backend",
    "ExternalName",
    ingress({}, null),
    service({}, { type: "ExternalName", externalName: "a.b" }),
  ],
  ["a snippet", "AnnotationRefused! ClassAlias", ingress(ofNginx("server-snippet"), "nginx")],
  ["a buffer size", "AnnotationIgnored ClassAlias", ingress(ofNginx("proxy-buffer-size"), "nginx")],
  ["an unknown nginx annotation", "UnknownAnnotation ClassAlias", ingress(ofNginx("new"), "nginx")],
  ["two classes", "ClassAlias!", ingress({}, "nginx"), ingress({}, "nginx-internal", "b")],
  ["an unknown class beside Traefik", "ProxyProtection! TraefikNeeded", ingress({}, "tailscale"), route()],
  ["an nginx class beside Traefik", "Operator", ingress({}, "nginx"), route()],
  [
    "an operator's template",
    "Operator",
    object("argoproj.io/v1alpha1", "ApplicationSet", "a", { spec: { template: { spec: {} } } }),
  ],
  ["a path without a backend", "Invalid!", { ...ingress(), spec: { rules: [{ http: { paths: [{ path: "/" }] } }] } }],
  ["k3s's packaged add-on", "BuiltIn", ofAddon("local-storage")],
  ["a user's add-on", "Unchanged", ofAddon("shop")],
  ["an unknown controller", "ProxyProtection!", ingress({}, "haproxy")],
  [
    "another namespace's host",
    "RuleRefused",
    { ...ingress({}, null), metadata: { name: "web", namespace: "z" } },
    ingress(),
  ],
  [
    "an operator's Ingress",
    "TraefikNeeded",
    { ...ingress(), metadata: { name: "web", namespace: "a", ...owned } },
    route(),
  ],
  ["an operator's Deployment", "Recreated", deployment({}, {}, owned)],
  ["externalIPs", "ExternalIps", service({}, { externalIPs: ["192.0.2.1"] })],
  ["a fixed address", "FixedAddress", service({ "metallb.universe.tf/loadBalancerIPs": "192.0.2.1" })],
  ["an unknown MetalLB annotation", "UnknownAnnotation", service({ "metallb.io/new": "1" })],
  ["a MetalLB pool", "AddressPool", pool()],
  ["a reserved pool", "AddressPool AddressPlacement!", pool({ autoAssign: false })],
  ["a malformed pool", "Unread", pool({ addresses: 1 })],
  ["BGP", "Announcement", object("metallb.io/v1beta2", "BGPPeer", "router")],
  [
    "ServiceLB on some nodes",
    "Node AddressPlacement!",
    global("v1", "Node", "n", {}, { labels: { "svccontroller.k3s.cattle.io/enablelb": "true" } }),
  ],
  ["a local-path claim", "VolumeData LocalClass", claim("local-path")],
  ["a Longhorn claim", "VolumeData StorageDriver", claim("longhorn")],
  [
    "k3s's server label",
    "NodeSelector",
    deployment({ nodeSelector: { "node-role.kubernetes.io/control-plane": "true" } }),
  ],
  [
    "kubeadm's server label",
    "Unchanged",
    deployment({ nodeSelector: { "node-role.kubernetes.io/control-plane": "" } }),
  ],
  ["a RuntimeClass", "RuntimeClass", deployment({ runtimeClassName: "nvidia" })],
  ["k3s's containerd socket", "HostInternals", hostPath("/run/k3s/containerd/containerd.sock")],
  ["files on a node", "HostData", hostPath("/srv/media")],
  ["the time zone", "Unchanged", hostPath("/etc/localtime")],
  [
    "an iSCSI volume",
    "Unsupported",
    deployment({ volumes: [{ name: "v", iscsi: { targetPortal: "a", iqn: "iqn.2001-04.com.example:a", lun: 0 } }] }),
  ],
  ["a misspelled field", "Invalid", deployment({ nodeSelecter: {} })],
  ["a removed version", "ApiVersion", object("batch/v1beta1", "CronJob", "a")],
  ["a PodSecurityPolicy", "Unsupported!", global("policy/v1beta1", "PodSecurityPolicy", "a")],
  [
    "Pod Security labels",
    "Unchanged",
    global("v1", "Namespace", "a", {}, { labels: { "pod-security.kubernetes.io/enforce": "baseline" } }),
  ],
  ["a NetworkPolicy", "Unchanged", object("networking.k8s.io/v1", "NetworkPolicy", "a", { spec: { podSelector: {} } })],
  ["a Cilium policy", "CniPolicy!", object("cilium.io/v2", "CiliumNetworkPolicy", "a")],
  ["a Calico policy", "CniPolicy!", global("crd.projectcalico.org/v1", "GlobalNetworkPolicy", "a")],
  ["an unknown kind", "Operator", object("postgresql.cnpg.io/v1", "Cluster", "db")],
  ["an unknown kind with a built-in name", "Operator", object("serving.knative.dev/v1", "Service", "a")],
  ["an unknown policy", "Operator!", global("kyverno.io/v1", "ClusterPolicy", "a")],
  ["an upgrade plan", "UpgradePlan", object("upgrade.cattle.io/v1", "Plan", "a")],
  ["the stock Corefile", "BuiltIn", corefile("")],
  ["a forwarding zone", "Dns", corefile("lan:53 {\n}\n")],
  ["other name servers", "Dns", corefile("", "192.0.2.53")],
])("%s is classified as %s", (_, expected, ...objects) => {
  expect(causesOf(objects)).toBe(expected);
});

test("a HelmChart becomes a command without credentials, values or shell syntax", () => {
  const spec = { chart: "web;id", repo: "https://u:hunter2@charts.test", version: "1.2", valuesContent: "a: hunter2" };
  const report = classify([object("helm.cattle.io/v1", "HelmChart", "web", { spec })], []);
  expect(report.objects[0]!.findings[0]!.detail).toBe(
    "helm install web web_id --repo https://charts.test --version 1.2 -n shop --create-namespace -f values.yaml",
  );
  expect(JSON.stringify(report)).not.toContain("hunter2");
});
