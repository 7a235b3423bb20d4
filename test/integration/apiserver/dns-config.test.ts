/** Tests the API server's validation of DNSConfig, and its warnings about objects that expect CoreDNS. */
import { afterAll, expect, test } from "bun:test";
import { until } from "../../support/eventually.ts";
import { establishCrd } from "./establish.ts";
import { startServer } from "./harness.ts";

const api = await startServer({
  clusterDns: { domain: "k8s.example", address: "10.43.0.10", isSubjectToPolicies: true },
});
afterAll(() => api[Symbol.asyncDispose]());
const path = "/apis/kubun.dev/v1alpha1/dnsconfigs";
await establishCrd(api, "dnsconfigs.kubun.dev");

const create = (spec: object, name = "default") =>
  api.call("POST", `${path}?dryRun=All`, {
    apiVersion: "kubun.dev/v1alpha1",
    kind: "DNSConfig",
    metadata: { name },
    spec,
  });
const forward = (zone: string, ...servers: string[]) => ({ forward: [{ zone, servers }] });
const host = (name: string, ...addresses: string[]) => ({ hosts: [{ name, addresses }] });
const rewrite = (from: string, to: string) => ({ rewrites: [{ from, to }] });

test("DNSConfig accepts every entry format", async () => {
  const { code } = await create({
    ...forward(".", "192.0.2.1:5353", "2001:db8::1", "[2001:db8::1]:53"),
    ...host("*.Home.arpa.", "192.0.2.7", "2001:db8::7"),
    ...rewrite("*.cluster.local", "*.k8s.example"),
  });
  expect(code).toBe(201);
});

test.each([
  [forward("corp", "ns.corp"), "spec.forward[0].servers[0]"],
  [forward("corp", "192.0.2.1:65536"), "spec.forward[0].servers[0]"],
  [forward("corp", "10.43.0.10:53"), "queries would loop"],
  [forward("corp"), "spec.forward[0].servers"],
  [forward("*.corp", "192.0.2.1"), "without a wildcard"],
  [forward("svc.k8s.example", "192.0.2.1"), "reserved for Services"],
  [host("a..b", "192.0.2.1"), "must be a DNS name"],
  [host("*", "192.0.2.1"), "must be a DNS name"],
  [host("nas", "other.example"), "use a rewrite"],
  [rewrite("a.example", "*.example"), "requires a wildcard"],
  [rewrite("a.example", "web.shop.svc"), ".svc.k8s.example"],
  [{ ...host("NAS.", "192.0.2.1"), ...rewrite("nas", "b.example") }, "Duplicate value"],
])("DNSConfig validation rejects %j", async (spec, text) => {
  expect(await create(spec)).toMatchObject({ code: 422, body: { message: expect.stringContaining(text) } });
});

test("a second DNSConfig, which no node would read, is rejected", async () => {
  expect((await create({}, "more")).body.message).toContain('whose name is "default"');
});

test("a namespace administrator cannot modify the DNSConfig", async () => {
  const roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings";
  const roleRef = { kind: "ClusterRole", name: "cluster-admin" };
  await api.call("POST", roles, {
    metadata: { name: "tenant" },
    roleRef,
    subjects: [{ kind: "User", name: "tenant" }],
  });
  const user = { username: "tenant", groups: ["system:authenticated"] };
  await until(async () => (await api.call("GET", "/api/v1/namespaces/default/pods", undefined, { user })).code === 200);
  expect((await api.call("POST", path, { metadata: { name: "default" }, spec: {} }, { user })).code).toBe(403);
});

test.each([
  ["kube-system", "coredns-custom", true],
  ["kube-system", "coredns", true],
  ["default", "coredns", false],
])("the ConfigMap %s/%s gets a warning: %p", async (namespace, name, isWarned) => {
  const { headers } = await api.call("POST", `/api/v1/namespaces/${namespace}/configmaps`, { metadata: { name } });
  expect(headers.get("warning")?.includes("DNSConfig") ?? false).toBe(isWarned);
});

test.each([
  ["kube-dns", true],
  ["database", false],
])("with a third-party pod network, a policy that allows egress to %s gets a warning: %p", async (name, isWarned) => {
  const { headers } = await api.call("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
    metadata: { name },
    spec: { podSelector: {}, egress: [{ to: [{ podSelector: { matchLabels: { "k8s-app": name } } }] }] },
  });
  expect(headers.get("warning")?.includes("10.43.0.10") ?? false).toBe(isWarned);
});
