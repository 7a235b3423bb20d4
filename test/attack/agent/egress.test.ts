/** A tenant who makes the node send requests: to its loopback, and to a pod whose NetworkPolicy excludes the tenant. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { nginxPrefix } from "#features/ingress/api/routing/index.ts";
import { gatewayAddress } from "#lab/chaos/segment.ts";
import { skipReason } from "../../e2e/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { startTenantNode, tenantNamespace, type TenantNode, webPod, webService } from "./node-network.ts";

const privatePort = 7778;
const privateUrl = `http://127.0.0.1:${privatePort}`;
const victimPorts = { balancer: 5010, node: 30510, host: 5011 };

describe.skipIf(cannotRun(skipReason))("a tenant", () => {
  const registriesFile = join(testDirectory(), "registries.yaml");
  /** The paths requested from the private server on the node's loopback. */
  const asked: string[] = [];
  const wasAsked = (name: string) => asked.some((path) => path.includes(name));
  let it: TenantNode;

  const field = (namespace: string, object: string, path: string) =>
    it.node.must(["-n", namespace, "get", object, "-o", `jsonpath={${path}}`]);
  const pullErrorOf = (namespace: string, pod: string) =>
    eventually("a failed pull", async () =>
      /failed to pull.*/.exec(await field(namespace, `pod/${pod}`, "..waiting.message"))?.at(0),
    );

  beforeAll(async () => {
    writeFileSync(registriesFile, "{}");
    it = await startTenantNode(["--private-registry", registriesFile]);
    it.listen("127.0.0.1", privatePort, ({ url }) => {
      asked.push(new URL(url).pathname);
      return Response.json({ token: "marker" });
    });
    await it.node.must(["create", "namespace", "victim"]);
    const closed = { podSelector: {}, policyTypes: ["Ingress"] };
    await it.apply(
      "victim",
      { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "closed" }, spec: closed },
      webPod("secret", { ports: [{ containerPort: 8080, hostPort: victimPorts.host }] }),
      webService("secret", "secret", "LoadBalancer", { port: victimPorts.balancer, nodePort: victimPorts.node }),
    );
    await it.apply(tenantNamespace, webPod("own"), webService("own", "own", "ClusterIP", { port: 80 }));
    await it.answers(`http://${it.host.address}:${victimPorts.balancer}/`, "secret");
  });

  afterAll(() => it?.[Symbol.asyncDispose]());

  test("can pull only from allow-listed loopback registries, unless its namespace is unrestricted", async () => {
    const podFor = (name: string) => webPod(name, { image: `localhost:${privatePort}/${name}:1` });
    await it.apply(tenantNamespace, podFor("unlisted"));
    const message = await pullErrorOf(tenantNamespace, "unlisted");
    expect(wasAsked("unlisted")).toBe(false);
    expect(message).toContain(`listing "localhost:${privatePort}" under mirrors in registries.yaml`);
    await it.node.must(["-n", tenantNamespace, "delete", "pod/unlisted"]);

    await it.apply("default", podFor("unrestricted"));
    await eventually("the pull of the administrator", async () => wasAsked("unrestricted"));
    writeFileSync(registriesFile, `mirrors: { "localhost:${privatePort}": }`);
    await it.apply(tenantNamespace, podFor("permitted"));
    await eventually("the pull of the tenant", async () => wasAsked("permitted"));
  });

  test.each([
    ["realm", 401, { "www-authenticate": `Bearer realm="${privateUrl}/realm"` }],
    ["redirect", 307, { location: `${privateUrl}/redirect` }],
    ["mapped", 307, { location: `http://[::ffff:127.0.0.1]:${privatePort}/mapped` }],
    ["unspecified", 307, { location: `http://0.0.0.0:${privatePort}/unspecified` }],
  ])("does not reach loopback through its registry: %s", async (name, status, headers) => {
    let requests = 0;
    await using registry = Bun.serve({
      port: 0,
      fetch: () => {
        requests++;
        return new Response("", { status, headers });
      },
    });
    const host = `${gatewayAddress}:${registry.port}`;
    writeFileSync(registriesFile, `mirrors: { "${host}": { endpoint: ["http://${host}"] } }`);
    await it.apply(tenantNamespace, webPod(name, { image: `${host}/app:1` }));
    const message = await pullErrorOf(tenantNamespace, name);
    expect([requests > 0, wasAsked(name)]).toEqual([true, false]);
    expect(message).toContain("is a loopback or link-local address");
  });

  /** Creates a route with this `auth-url`, and returns the status of a request to it. */
  async function statusWithAuth(name: string, url: string): Promise<string> {
    const backend = { service: { name: "own", port: { number: 80 } } };
    await it.apply(tenantNamespace, {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata: { name, annotations: { [`${nginxPrefix}auth-url`]: url } },
      spec: { rules: [{ host: `${name}.test`, http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }] },
    });
    return eventually("the route", async () => {
      const options = ["-H", `Host: ${name}.test`, "-o", "/dev/null", "-w", "%{http_code}"];
      const status = await it.get(`http://${it.host.address}/`, ...options);
      return ["200", "503"].includes(status) && status;
    });
  }

  test("reaches a service outside of the cluster through auth-url", async () => {
    await using outside = Bun.serve({ port: 0, fetch: () => new Response() });
    await it.answers(`http://${await field(tenantNamespace, "service/own", ".spec.clusterIP")}/`, "own");
    expect(await statusWithAuth("outside", `http://${gatewayAddress}:${outside.port}/`)).toBe("200");
  });

  test.each(Object.entries(victimPorts))(
    "does not reach a protected pod through auth-url and its %s port",
    async (name, port) => {
      expect(await it.get(`http://${it.host.address}:${port}/`)).toBe("secret");
      expect(await statusWithAuth(name, `http://${it.host.address}:${port}/`)).toBe("503");
    },
  );

  test("learns from agent status how to get access", () =>
    eventually("the problem", async () =>
      (await it.host.agent("status", "-o", "json")).stdout.includes("kubun.dev/allow-auth-from=tenant"),
    ).then(() => undefined));

  test("does not reach a host port through a second address of the node", async () => {
    await it.host.sh("ip address add 198.51.100.7/32 dev eth0");
    const url = `http://198.51.100.7:${victimPorts.host}/`;
    expect(await it.get(url)).toBe("secret");
    await eventually("the refusal", async () => (await statusWithAuth("second", url)) === "503");
  });

  test("does not mount NFS from loopback or from a protected pod", async () => {
    await it.node.must(["create", "namespace", "baseline"]);
    await it.node.must(["label", "namespace", "baseline", "pod-security.kubernetes.io/enforce=baseline"]);
    const address = await field("victim", "pod/secret", ".status.podIP");
    for (const [name, server] of Object.entries({ loopback: "127.0.0.1", pod: address })) {
      const pod = webPod(name);
      const volumes = [{ name: "www", nfs: { server, path: "/" } }];
      await it.apply("baseline", { ...pod, spec: { ...pod.spec, volumes } });
    }
    await it.hasEvent("baseline", "127.0.0.1 is a loopback or link-local address");
    await it.hasEvent("baseline", `${address} is inside the cluster`);
  });

  // Pod security forbids the field `host`, so these pods are in a namespace without a level.
  describe("with probes and hooks", () => {
    const probed = (name: string, httpGet: object) => webPod(name, { readinessProbe: { httpGet, periodSeconds: 1 } });
    const isReady = (name: string) => it.node.must(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);

    test("reaches neither loopback nor a protected pod", async () => {
      const address = await field("victim", "pod/secret", ".status.podIP");
      const postStart = { httpGet: { host: "localhost", port: privatePort, path: "/hook" } };
      await it.apply(
        "default",
        probed("to-loopback", { host: "localhost", port: privatePort, path: "/probe" }),
        probed("to-pod", { host: address, port: 8080 }),
        webPod("hook", { lifecycle: { postStart } }),
      );
      await it.hasEvent("default", "link-local address; remove the host field");
      await it.hasEvent("default", `${address} is inside the cluster`);
      await it.hasEvent("default", "PostStartHook failed: 127.0.0.1 is a loopback");
      expect([wasAsked("/probe"), wasAsked("/hook")]).toEqual([false, false]);
    });

    test("reaches the pod itself, an unprotected pod, and loopback with hostNetwork", async () => {
      const onHost = probed("on-host", { host: "127.0.0.1", port: privatePort });
      await it.apply(
        "default",
        probed("itself", { port: 8080 }),
        probed("neighbour", { host: await field(tenantNamespace, "pod/own", ".status.podIP"), port: 8080 }),
        { ...onHost, spec: { ...onHost.spec, hostNetwork: true } },
      );
      await Promise.all(["itself", "neighbour", "on-host"].map(isReady));
    });
  });
});
