/** Tests the aggregation layer with a second process that serves an API group. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Listener } from "#apiserver/index.ts";
import type { APIService } from "#api/types/apiregistration.v1.ts";
import { createCa } from "#lib/pki/index.ts";
import { type ExtensionProcess, startExtension } from "../../extension/process.ts";
import { issueTestCertificate, listenLocally, testPki } from "./certificates.ts";
import { admin, startServer, type TestServer } from "./harness.ts";
import { kubectls, openKubectl } from "./kubectl.ts";
import { cannotRun } from "../../support/skip.ts";

const apiServices = "/apis/apiregistration.k8s.io/v1/apiservices";
const wardle = "/apis/wardle.example.com/v1alpha1";
const flunders = `${wardle}/namespaces/default/flunders`;

let api: TestServer;
let listener: Listener;
let extension: ExtensionProcess;

beforeAll(async () => {
  const { ca } = await testPki();
  const frontProxyCa = await createCa({ commonName: "front-proxy", nowMs: Date.now(), validDays: 2 });
  const client = await issueTestCertificate(frontProxyCa, "front-proxy-client", []);
  api = await startServer({
    frontProxy: {
      clientCa: ca.certificate,
      ca: frontProxyCa.certificate,
      cert: client.certificate,
      key: client.key,
      name: "front-proxy-client",
    },
  });
  listener = await listenLocally(api);
  const delegate = { url: `https://127.0.0.1:${listener.port}`, ca: ca.certificate, token: await delegateToken() };
  const names = ["flunders.default.svc"];
  extension = await startExtension({ ca, names, clientCa: frontProxyCa.certificate, api: delegate });
  const spec = { type: "ExternalName", externalName: "localhost" };
  await api.call("POST", "/api/v1/namespaces/default/services", { metadata: { name: "flunders" }, spec });
  await register("wardle.example.com", "v1alpha1");
  await available("v1alpha1.wardle.example.com", "True");
});

afterAll(async () => {
  await extension[Symbol.asyncDispose]();
  await listener.close();
  await api[Symbol.asyncDispose]();
});

/** Returns a token that may create SubjectAccessReviews, which the extension server does for every request. */
async function delegateToken(): Promise<string> {
  const accounts = "/api/v1/namespaces/default/serviceaccounts";
  await api.call("POST", accounts, { metadata: { name: "wardle" } });
  await api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
    metadata: { name: "wardle" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "system:auth-delegator" },
    subjects: [{ kind: "ServiceAccount", namespace: "default", name: "wardle" }],
  });
  return (await api.call("POST", `${accounts}/wardle/token`, {})).body.status.token;
}

async function register(group: string, version: string, service: object = {}): Promise<void> {
  const { ca } = await testPki();
  const { code, body } = await api.call("POST", apiServices, {
    metadata: { name: `${version}.${group}` },
    spec: {
      group,
      version,
      groupPriorityMinimum: 2000,
      versionPriority: 200,
      caBundle: btoa(ca.certificate),
      service: { namespace: "default", name: "flunders", port: extension.port, ...service },
    },
  });
  expect([code, body.message]).toEqual([201, undefined]);
}

/** Waits until the Available condition has `status`. */
async function available(name: string, status: string): Promise<string> {
  const watch = await api.watch(`${apiServices}?fieldSelector=metadata.name%3D${name}`);
  for (;;) {
    const event = await watch.next();
    const [condition] = (event!.object as APIService).status?.conditions ?? [];
    if (condition?.status !== status) continue;
    watch.close();
    return `${condition.reason}: ${condition.message}`;
  }
}

describe("built-in API groups", () => {
  test("have APIServices, with upstream's priorities", async () => {
    await available("v1.", "True");
    const { body } = await api.call("GET", apiServices);
    const own = (body.items as APIService[]).filter(({ spec }) => !spec.service);
    const shown = own.map(({ metadata, spec }) => [metadata.name, spec.groupPriorityMinimum, spec.versionPriority]);
    expect(shown).toContainEqual(["v1.", 18000, 1]);
    expect(shown).toContainEqual(["v1.apps", 17800, 15]);
    expect(shown).toContainEqual(["v2.autoscaling", 17500, 30]);
    expect(own.map(({ metadata }) => metadata.name)).not.toContain("v1.apiregistration.k8s.io");
    expect(own.every(({ status }) => status!.conditions![0]!.reason === "Local")).toBe(true);
  });

  test("the extension-apiserver-authentication ConfigMap is published, and recreated if deleted", async () => {
    const path = "/api/v1/namespaces/kube-system/configmaps";
    const watch = await api.watch(`${path}?fieldSelector=metadata.name%3Dextension-apiserver-authentication`);
    const { data } = (await watch.next())!.object;
    expect(data).toMatchObject({
      "client-ca-file": expect.stringContaining("BEGIN CERTIFICATE"),
      "requestheader-client-ca-file": expect.stringContaining("BEGIN CERTIFICATE"),
      "requestheader-allowed-names": '["front-proxy-client"]',
      "requestheader-username-headers": '["X-Remote-User"]',
      "requestheader-uid-headers": '["X-Remote-Uid"]',
      "requestheader-group-headers": '["X-Remote-Group"]',
      "requestheader-extra-headers-prefix": '["X-Remote-Extra-"]',
    });
    await api.call("DELETE", `${path}/extension-apiserver-authentication`);
    expect((await watch.next())!.type).toBe("DELETED");
    expect((await watch.next())!.object.data).toEqual(data);
    watch.close();
  });
});

describe("an aggregated API group", () => {
  test("can be read, written and watched", async () => {
    const watch = await api.watch(flunders);
    const created = await api.call("POST", flunders, { metadata: { name: "a" }, spec: { reference: "b" } });
    expect([created.code, created.body.kind]).toEqual([201, "Flunder"]);
    expect(await watch.names(1)).toEqual(["ADDED a"]);
    expect((await api.call("GET", `${flunders}/a`)).body.spec).toEqual({ reference: "b" });
    const table = { headers: { accept: "application/json;as=Table;g=meta.k8s.io;v=v1" } };
    expect((await api.call("GET", flunders, undefined, table)).body.rows[0].cells).toEqual(["a", "b"]);
    expect((await api.call("DELETE", `${flunders}/a`, { propagationPolicy: "Background" })).code).toBe(200);
    expect(await watch.names(1)).toEqual(["DELETED a"]);
    watch.close();
    expect((await api.call("GET", `${flunders}/a`)).code).toBe(404);
  });

  test("receives the authenticated user, never client-supplied identity headers", async () => {
    const user = {
      username: "jane",
      uid: "7",
      groups: ["a", "b, c", "system:masters"],
      extra: { "x.io/Scope": ["1", "2"] },
    };
    const headers = {
      authorization: "Bearer secret",
      "x-remote-user": "root",
      "x-remote-group": "all",
      "x-mine": "stays",
    };
    const { body } = await api.call("GET", `${wardle}/whoami`, undefined, { user, headers });
    expect(body).toMatchObject({ user: "jane", uid: "7", extra: { "x.io/scope": ["1", "2"] } });
    expect(body.groups).toEqual([...user.groups, "system:authenticated"]);
    expect(body.headers).toMatchObject({ "x-mine": "stays" });
    expect(body.headers).not.toHaveProperty("authorization");
  });

  test("is exempt from the request body size limit", async () => {
    const reference = "x".repeat(5 * 1024 * 1024);
    const { code, body } = await api.call("POST", flunders, { metadata: { name: "large" }, spec: { reference } });
    expect([code, body.spec.reference.length]).toEqual([201, reference.length]);
    await api.call("DELETE", `${flunders}/large`);
  });

  test("rejects paths with encoded slashes", async () => {
    for (const path of [
      `${wardle}/namespaces/default%2Fother/flunders`,
      `${wardle}/namespaces/default/flunders%2Fecho/a`,
    ]) {
      expect((await api.call("GET", path)).code).toBe(400);
    }
  });

  test("needs authorization", async () => {
    const user = { username: "joe", groups: [] };
    const { code, body } = await api.call("GET", flunders, undefined, { user });
    expect([code, body.message]).toEqual([
      403,
      'flunders.wardle.example.com is forbidden: User "joe" cannot list resource "flunders" in API group "wardle.example.com" in the namespace "default"',
    ]);
  });

  test("is in every discovery document", async () => {
    const groups = (await api.call("GET", "/apis")).body.groups as { name: string }[];
    expect(groups[0]!.name).toBe("apiregistration.k8s.io");
    expect(groups.map(({ name }) => name)).toContain("wardle.example.com");
    const group = (await api.call("GET", "/apis/wardle.example.com")).body;
    expect(group.preferredVersion).toEqual({ groupVersion: "wardle.example.com/v1alpha1", version: "v1alpha1" });
    expect((await api.call("GET", wardle)).body.resources[0].name).toBe("flunders");
    const accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    const { items } = (await api.call("GET", "/apis", undefined, { headers: { accept } })).body;
    const found = (items as { metadata: { name: string } }[]).find(({ metadata }) => metadata.name === group.name);
    expect(found).toMatchObject({
      versions: [
        {
          version: "v1alpha1",
          freshness: "Current",
          resources: [
            { resource: "flunders", scope: "Namespaced", shortNames: ["fl"], subresources: [{ subresource: "echo" }] },
          ],
        },
      ],
    });
  });

  test("can upgrade connections", async () => {
    const headers = { connection: "Upgrade", upgrade: "echo" };
    const request = new Request(`https://api.test${flunders}/a/echo`, { headers });
    const tunnel = await api.server.upgrade(request, admin);
    if (tunnel instanceof Response) throw new Error(`refused with ${tunnel.status}`);
    const writer = tunnel.stream.writable.getWriter();
    await writer.write(new TextEncoder().encode("there"));
    let text = "";
    for await (const chunk of tunnel.stream.readable) {
      text += new TextDecoder().decode(chunk);
      if (text.endsWith("there")) await writer.close();
    }
    expect(text).toBe("hello kubernetes-admin\nthere");
  });

  test("has its schema in OpenAPI v2, as JSON and protobuf", async () => {
    const name = "com.example.wardle.v1alpha1.Flunder";
    const { body } = await api.call("GET", "/openapi/v2");
    expect(body.definitions[name].properties.spec.properties.reference.type).toBe("string");
    const paths = Object.keys(body.paths);
    expect(paths.filter((path) => path.startsWith(wardle) || path === "/other")).toEqual([`${wardle}/flunders`]);
    expect(paths).toContain("/api/v1/namespaces");
    const accept = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
    expect((await api.call("GET", "/openapi/v2", undefined, { headers: { accept } })).text).toContain(name);
  });

  test("has its schema in OpenAPI v3", async () => {
    const { paths } = (await api.call("GET", "/openapi/v3")).body;
    const { serverRelativeURL } = paths["apis/wardle.example.com/v1alpha1"];
    const { components } = (await api.call("GET", serverRelativeURL)).body;
    expect(Object.keys(components.schemas)).toEqual(["com.example.wardle.v1alpha1.Flunder"]);
  });
});

test.skipIf(cannotRun(kubectls.length === 0 && "kubectl is not downloaded")).each(kubectls)(
  "%s uses an aggregated API group like a built-in group",
  async (kubectl) => {
    await register("metrics.k8s.io", "v1beta1");
    await available("v1beta1.metrics.k8s.io", "True");
    await api.call("POST", flunders, { metadata: { name: "one" }, spec: { reference: "two" } });
    await using client = await openKubectl(api);
    const run = async (...args: readonly string[]) => (await client.run(kubectl, ...args)).out;
    expect((await run("get", "flunders")).split(/\s+/)).toEqual(["NAME", "REFERENCE", "one", "two"]);
    expect(await run("get", "fl/one", "-o", "jsonpath={.spec.reference}")).toBe("two");
    expect(await run("api-resources", "--api-group=wardle.example.com")).toMatch(
      /flunders +fl +wardle\.example\.com\/v1alpha1 +true +Flunder/,
    );
    expect(await run("explain", "flunders.spec.reference")).toContain("The name of another flunder.");
    expect(await run("get", "apiservices", "v1alpha1.wardle.example.com")).toMatch(/default\/flunders +True/);
    expect(await run("top", "nodes", "--no-headers")).toMatch(/^node-1 +250m/);
    expect(await run("delete", "flunder", "one")).toContain('"one" deleted');
    await api.call("DELETE", `${apiServices}/v1beta1.metrics.k8s.io`);
    // The built-in metrics are back. There are no nodes.
    expect((await api.call("GET", "/apis/metrics.k8s.io/v1beta1/nodes")).body.items).toEqual([]);
  },
);

describe("an unavailable extension API server", () => {
  const later = { name: "none", port: 443 };

  test("reports upstream's condition reasons, returns 503, and does not affect other groups", async () => {
    await register("none.example.com", "v1", later);
    const name = "v1.none.example.com";
    expect(await available(name, "False")).toBe('ServiceNotFound: service/none in "default" is not present');
    const answer = await api.call("GET", "/apis/none.example.com/v1/things");
    expect([answer.code, answer.text]).toEqual([503, "service unavailable\n"]);
    const accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    const { items } = (await api.call("GET", "/apis", undefined, { headers: { accept } })).body;
    const stale = (items as { metadata: { name: string }; versions: object[] }[]).find(
      ({ metadata }) => metadata.name === "none.example.com",
    );
    expect(stale!.versions).toEqual([{ version: "v1", resources: [], freshness: "Stale" }]);
    await api.call("DELETE", `${apiServices}/${name}`);
    expect((await api.call("GET", "/apis/none.example.com/v1/things")).code).toBe(404);
  });

  test("becomes Available once its Service has endpoints", async () => {
    await register("late.example.com", "v1", { name: "late", port: 443 });
    const name = "v1.late.example.com";
    await available(name, "False");
    const ports = [{ name: "https", port: 443 }];
    await api.call("POST", "/api/v1/namespaces/default/services", { metadata: { name: "late" }, spec: { ports } });
    const watch = await api.watch(`${apiServices}?fieldSelector=metadata.name%3D${name}`);
    const reasons = new Set<string>();
    while (!reasons.has("EndpointsNotFound")) reasons.add((await watch.next())!.object.status.conditions[0].reason);
    const slice = {
      metadata: { name: "late-1", labels: { "kubernetes.io/service-name": "late" } },
      addressType: "IPv4",
      endpoints: [],
      ports: [{ name: "https", port: 1 }],
    };
    await api.call("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", slice);
    while (!reasons.has("MissingEndpoints")) reasons.add((await watch.next())!.object.status.conditions[0].reason);
    watch.close();
  });
});
