/** Tests the IngressHosts admission plugin with Gateways. The `default` namespace attacks using older objects. */
import { expect, test } from "bun:test";
import { gatewayDefinitions } from "#features/ingress/api/index.ts";
import { createCrd, startCustomCluster } from "../custom-resources/definitions.ts";
import { mergePatch } from "./fixtures.ts";

const gatewayApi = "/apis/gateway.networking.k8s.io/v1";
const networking = "/apis/networking.k8s.io/v1";
const gateways = `${gatewayApi}/namespaces/default/gateways`;
const routes = `${gatewayApi}/namespaces/default/httproutes`;
const ingresses = `${networking}/namespaces/default/ingresses`;
const ofVictim = (path: string) => path.replace("default", "kube-public");

const listeners = (hostname?: string) => [{ name: "http", port: 80, protocol: "HTTP", hostname }];
const gateway = (hostname?: string) => ({ gatewayClassName: "own", listeners: listeners(hostname) });
const ingress = (host: string) => ({
  ingressClassName: "own",
  defaultBackend: { service: { name: "web", port: { number: 80 } } },
  rules: [{ host }],
});

test("no route, Gateway or Ingress update can take over another namespace's host", async () => {
  await using cluster = await startCustomCluster();
  const { api } = cluster;
  for (const each of gatewayDefinitions()) await createCrd(cluster, each);
  const outcome = async (...request: Parameters<typeof api.call>): Promise<string> => {
    const { code, body } = await api.call(...request);
    return code < 300 ? "done" : body.message.replace(/.* is forbidden: /, "");
  };
  const create = (path: string, kind: string, name: string, spec: object) => {
    const apiVersion = path.split("/").slice(2, 4).join("/");
    return outcome("POST", path, { apiVersion, kind, metadata: { name }, spec });
  };
  const patch = (path: string, spec: object) => outcome("PATCH", path, { spec }, mergePatch);
  const setUp = [
    await create(`${networking}/ingressclasses`, "IngressClass", "own", { controller: "kubun.dev/ingress" }),
    await create(`${gatewayApi}/gatewayclasses`, "GatewayClass", "own", { controllerName: "kubun.dev/gateway" }),
    await create(gateways, "Gateway", "old", gateway()),
    await create(routes, "HTTPRoute", "named", { parentRefs: [{ name: "old" }], hostnames: ["own.test"] }),
    await create(routes, "HTTPRoute", "any", { parentRefs: [{ name: "old" }, { name: "later" }] }),
    await create(ingresses, "Ingress", "old", ingress("mine.test")),
    await create(ofVictim(ingresses), "Ingress", "shop", ingress("shop.test")),
    await create(ofVictim(gateways), "Gateway", "blog", gateway()),
    await create(ofVictim(routes), "HTTPRoute", "blog", { parentRefs: [{ name: "blog" }], hostnames: ["blog.test"] }),
  ];
  expect(new Set(setUp)).toEqual(new Set(["done"]));

  const annotations = { "nginx.ingress.kubernetes.io/from-to-www-redirect": "true" };
  await api.call("PATCH", `${ofVictim(ingresses)}/shop`, { metadata: { annotations } }, mergePatch);

  for (const host of ["shop.test", "www.shop.test", "blog.test"]) {
    const refusal = `the host ${host} belongs to the namespace kube-public`;
    expect(await patch(`${routes}/named`, { hostnames: [host] })).toBe(refusal);
    expect(await patch(`${gateways}/old`, { listeners: listeners(host) })).toBe(refusal);
    expect(await create(gateways, "Gateway", "later", gateway(host))).toBe(refusal);
    expect(await patch(`${ingresses}/old`, ingress(host))).toBe(refusal);
  }
  expect(await patch(`${routes}/named`, { hostnames: ["free.test"] })).toBe("done");

  // A Gateway that does not admit a route gives its namespace no right to the host.
  const parentRefs = [{ namespace: "kube-public", name: "blog" }];
  const refusal = "the host blog.test belongs to the namespace kube-public";
  expect(await patch(`${routes}/named`, { parentRefs, hostnames: ["blog.test"] })).toBe("done");
  expect(await patch(`${ingresses}/old`, ingress("blog.test"))).toBe(refusal);
  expect(await patch(`${routes}/named`, { parentRefs: [{ name: "old" }] })).toBe(refusal);

  // A listener that names the host lends it to the routes that it admits.
  const admitting = (hostname?: string) => ({
    listeners: [{ ...listeners(hostname)[0], allowedRoutes: { namespaces: { from: "All" } } }],
  });
  expect(await patch(`${ofVictim(gateways)}/blog`, admitting())).toBe(refusal);
  expect(await patch(`${ofVictim(gateways)}/blog`, admitting("blog.test"))).toBe("done");
});

test("only an administrator adds a catch-all route beside another namespace's", async () => {
  await using cluster = await startCustomCluster();
  const post = async (path: string, body: object, headers = {}) =>
    (await cluster.api.call("POST", path, { metadata: { name: "own" }, ...body }, { headers })).code;
  const tenant = { "impersonate-user": "tenant" };
  await post(`${networking}/ingressclasses`, { spec: { controller: "kubun.dev/ingress" } });
  await post("/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "User", name: "tenant" }],
  });
  const spec = ingress("mine.test");
  expect(await post(ingresses, { spec: { ...spec, defaultBackend: undefined } }, tenant)).toBe(201);
  expect(await post(ofVictim(ingresses), { spec: ingress("shop.test") })).toBe(201);
  const older = { metadata: { name: "own" }, spec };
  const { body } = await cluster.api.call("PUT", `${ingresses}/own`, older, { headers: tenant });
  expect(body.message).toContain("the namespace kube-public already has a route without a host");
  const newer = { metadata: { name: "new" }, spec };
  expect([await post(ingresses, newer, tenant), await post(ingresses, newer)]).toEqual([403, 201]);
});

test("an older Gateway cannot take a shared port by changing its protocol", async () => {
  await using cluster = await startCustomCluster();
  const { api } = cluster;
  for (const each of gatewayDefinitions()) await createCrd(cluster, each);
  await api.call("POST", `${networking}/ingressclasses`, {
    metadata: { name: "kubun", annotations: { "kubun.dev/gateway-ports": "8443" } },
    spec: { controller: "kubun.dev/ingress" },
  });
  const specOf = (port: number, protocol: string) => ({ ...gateway(), listeners: [{ name: "a", port, protocol }] });
  const common = { apiVersion: "gateway.networking.k8s.io/v1", kind: "Gateway", metadata: { name: "a" } };
  await api.call("POST", gateways, { ...common, spec: specOf(80, "HTTP") });
  await api.call("POST", ofVictim(gateways), { ...common, spec: specOf(8443, "HTTPS") });
  const accepted = { type: "Accepted", status: "True", reason: "Accepted", message: "" };
  const conditions = [{ ...accepted, lastTransitionTime: "2027-01-01T00:00:00Z" }];
  const status = { listeners: [{ name: "a", attachedRoutes: 0, supportedKinds: [], conditions }] };
  expect((await api.call("PATCH", `${ofVictim(gateways)}/a/status`, { status }, mergePatch)).code).toBe(200);

  const change = (protocol: string) => api.call("PATCH", `${gateways}/a`, { spec: specOf(8443, protocol) }, mergePatch);
  expect((await change("HTTP")).text).toContain("another namespace uses port 8443 for HTTPS");
  const changed = await change("HTTPS");
  expect(changed.code).toBe(200);

  // A tenant can create the Service that gives a Gateway its own address, and delete it after the change.
  const annotations = { "kubun.dev/store-quota": "25%" };
  await api.call("PATCH", "/api/v1/namespaces/default", { metadata: { annotations } }, mergePatch);
  const owner = { apiVersion: common.apiVersion, kind: "Gateway", name: "a", uid: changed.body.metadata.uid };
  await api.call("POST", "/api/v1/namespaces/default/services", {
    metadata: { name: "gateway-a", ownerReferences: [{ ...owner, controller: true }] },
    spec: { ports: [{ port: 8443 }] },
  });
  expect((await change("HTTP")).text).toContain("another namespace uses port 8443 for HTTPS");
});

test("a tenant needs an administrator for a wildcard, for very many hosts, and for a host beside a catch-all", async () => {
  await using cluster = await startCustomCluster();
  const { api } = cluster;
  const post = (path: string, body: object, headers = {}) =>
    api.call("POST", path, { metadata: { generateName: "x" }, ...body }, { headers });
  const annotations = { "kubun.dev/store-quota": "25%" };
  await api.call("PATCH", "/api/v1/namespaces/default", { metadata: { annotations } }, mergePatch);
  await post(`${networking}/ingressclasses`, { metadata: { name: "own" }, spec: { controller: "kubun.dev/ingress" } });
  await post("/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "User", name: "tenant" }],
  });
  const add = async (...hosts: (string | undefined)[]) => {
    const http = { paths: [{ path: "/", pathType: "Prefix", backend: ingress("").defaultBackend }] };
    const spec = { ingressClassName: "own", rules: hosts.map((host) => ({ host, http })) };
    return (await post(ingresses, { spec }, { "impersonate-user": "tenant" })).body.message ?? "done";
  };

  expect(await add("own.test")).toBe("done");
  expect(await add("*.a.test")).toContain("an administrator");
  expect(await add(undefined)).toContain("an administrator");
  expect(await add(...Array.from({ length: 1000 }, (_, index) => `h${index}.test`))).toContain("1000 hosts");

  // An administrator's deployment or class alias may put such an Ingress into service.
  const addParked = async (spec: object, annotations = {}) => {
    const parked = { metadata: { generateName: "x", annotations }, spec: { ...spec, ingressClassName: "parked" } };
    return (await post(ingresses, parked, { "impersonate-user": "tenant" })).body.message ?? "done";
  };
  const rules = [
    { host: "parked.test", http: { paths: [{ path: "/", pathType: "Prefix", backend: ingress("").defaultBackend }] } },
  ];
  expect(await addParked({ rules })).toBe("done");
  expect(await addParked({ rules }, { "nginx.ingress.kubernetes.io/server-alias": "*.a.test" })).toContain(
    "an administrator",
  );
  expect(await addParked({ defaultBackend: ingress("").defaultBackend })).toContain("an administrator");

  // The Gateway may appear, or lose its own Service, without a request that admission could refuse.
  for (const each of gatewayDefinitions()) await createCrd(cluster, each);
  const addUnattached = async (hostnames?: string[]) => {
    const route = {
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "HTTPRoute",
      spec: { parentRefs: [{ name: "later" }], hostnames },
    };
    return (await post(routes, route, { "impersonate-user": "tenant" })).body.message ?? "done";
  };
  expect(await addUnattached(["later.test"])).toBe("done");
  expect(await addUnattached(["*.a.test"])).toContain("an administrator");
  expect(await addUnattached()).toContain("an administrator");

  await post(ofVictim(ingresses), { spec: ingress("shop.test") });
  expect(await add("www.a.test")).toContain("kube-public");
  expect(await add("own.test", "app.localhost")).toBe("done");

  const spec = { host: "*.a.test", namespace: "default" };
  await post("/apis/kubun.dev/v1alpha1/hostclaims", { apiVersion: "kubun.dev/v1alpha1", kind: "HostClaim", spec });
  expect(await add("*.a.test", "www.a.test")).toBe("done");
});

test("a tenant's small objects cannot expand to very many routes or watched Secrets", async () => {
  await using cluster = await startCustomCluster();
  const { api } = cluster;
  for (const each of gatewayDefinitions()) await createCrd(cluster, each);
  const annotations = { "kubun.dev/store-quota": "25%" };
  await api.call("PATCH", "/api/v1/namespaces/default", { metadata: { annotations } }, mergePatch);
  const create = async (path: string, kind: string, name: string, body: object, headers = {}) => {
    const object = { apiVersion: path.split("/").slice(2, 4).join("/"), kind, metadata: { name }, ...body };
    const response = await api.call("POST", path, object, { headers });
    return response.code < 300 ? "done" : response.body.message;
  };
  await create(`${networking}/ingressclasses`, "IngressClass", "own", { spec: { controller: "kubun.dev/ingress" } });
  await create(`${gatewayApi}/gatewayclasses`, "GatewayClass", "own", {
    spec: { controllerName: "kubun.dev/gateway" },
  });
  await create("/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", "RoleBinding", "tenant", {
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "User", name: "tenant" }],
  });
  const tenant = { "impersonate-user": "tenant" };
  const count = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));

  const paths = count(60, (index) => ({ path: `/${index}`, pathType: "Prefix", backend: ingress("").defaultBackend }));
  const spec = { ingressClassName: "own", rules: [{ host: "own.test", http: { paths } }] };
  const aliases = { "nginx.ingress.kubernetes.io/server-alias": count(200, (index) => `h${index}.test`).join() };
  const aliased = { metadata: { name: "aliased", annotations: aliases }, spec };
  expect(await create(ingresses, "Ingress", "", aliased, tenant)).toContain("more than 10000 routes");
  expect(await create(`${ingresses}?dryRun=All`, "Ingress", "", aliased)).toBe("done");

  const matches = count(64, (index) => ({ path: { value: `/${index}` } }));
  const route = {
    parentRefs: [{ name: "later" }],
    hostnames: count(16, (index) => `r${index}.test`),
    rules: [{ matches }],
  };
  expect(await create(routes, "HTTPRoute", "early", { spec: route }, tenant)).toBe("done");
  const many = count(20, (index) => ({ name: `l${index}`, port: 2000 + index, protocol: "HTTP" }));
  expect(await create(gateways, "Gateway", "later", { spec: { ...gateway(), listeners: many } }, tenant)).toContain(
    "more than 10000 routes",
  );

  const withTls = (hosts: string[]) => ({ spec: { ...spec, tls: [{ secretName: "s", hosts }] } });
  const wildcards = withTls(count(501, () => "*.example.test"));
  expect(await create(ingresses, "Ingress", "tls", wildcards, tenant)).toContain("more than 500 wildcard");
  const exact = withTls(count(10_001, () => "own.test"));
  expect(await create(ingresses, "Ingress", "tls", exact, tenant)).toContain("more than 10000 routes");

  const outcomes = await Array.fromAsync(
    count(8, (id) => ({ id, tls: count(200, (index) => ({ secretName: `s${id}-${index}` })) })),
    ({ id, tls }) => create(ingresses, "Ingress", `tls-${id}`, { spec: { ...spec, tls } }, tenant),
  );
  expect(outcomes).toEqual([...count(7, () => "done"), expect.stringContaining("more than 1500 Secrets")]);
});
