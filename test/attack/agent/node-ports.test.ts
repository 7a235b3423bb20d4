/**
 * A tenant tries to take ports on the node: on loopback, from host processes, from other namespaces, or beyond a quota.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { skipReason } from "../../e2e/harness.ts";
import { run } from "../../support/cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { startTenantNode, tenantNamespace, type TenantNode, webPod, webService } from "./node-network.ts";

/** Returns a Gateway with one listener, and a route for all hosts to the Service `evil`. */
function gatewayOn(port: number): readonly object[] {
  const common = { apiVersion: "gateway.networking.k8s.io/v1", metadata: { name: `g${port}` } };
  const listeners = [{ name: "http", port, protocol: "HTTP" }];
  const rules = [{ backendRefs: [{ name: "evil", port: 80 }] }];
  return [
    { ...common, kind: "Gateway", spec: { gatewayClassName: "kubun", listeners } },
    { ...common, kind: "HTTPRoute", spec: { parentRefs: [common.metadata], rules } },
  ];
}

describe.skipIf(cannotRun(skipReason))("a tenant", () => {
  let it: TenantNode;
  const atNode = (port: number) => `http://${it.host.address}:${port}/`;
  const atLoopback = (port: number) =>
    Promise.all(["127.0.0.1", "127.0.0.9", "[::1]"].map((address) => it.get(`http://${address}:${port}/`)));

  beforeAll(async () => {
    it = await startTenantNode();
    await it.apply(tenantNamespace, webPod("evil"), webService("evil", "evil", "ClusterIP", { port: 80 }));
  });

  afterAll(() => it?.[Symbol.asyncDispose]());

  test("gets no loopback port through a Gateway, and blocks no host process", async () => {
    await it.apply(tenantNamespace, ...gatewayOn(5000));
    await it.answers(atNode(5000), "evil");
    expect(await atLoopback(5000)).toEqual(["", "", ""]);
    const nodePort = Number(
      await it.node.must(["-n", tenantNamespace, "get", "services", "-o", "jsonpath={..nodePort}"]),
    );
    await it.answers(atNode(nodePort), "evil");
    expect(await atLoopback(nodePort)).toEqual(["", "", ""]);
    it.listen("0.0.0.0", 5000);
    expect(await it.get("http://127.0.0.1:5000/")).toBe("program");
    await it.answers(atNode(5000), "program");
  });

  test("cannot expose a NodePort or LoadBalancer on loopback, but an administrator can", async () => {
    const service = webService("doors", "evil", "LoadBalancer", { port: 5001, nodePort: 30501 });
    const metadata = { name: "doors", annotations: { "kubun.dev/publish-on-loopback": "true" } };
    await it.apply(tenantNamespace, { ...service, metadata });
    await it.node.must(["-n", tenantNamespace, "annotate", "service/doors", "kubun.dev/publish-on-loopback-"]);
    await it.answers(atNode(5001), "evil");
    await it.answers(atNode(30501), "evil");
    expect([...(await atLoopback(5001)), ...(await atLoopback(30501))].join("")).toBe("");
    it.listen("127.0.0.1", 30501);
    expect(await it.get("http://127.0.0.1:30501/")).toBe("program");

    const own = webService("doors", "good", "LoadBalancer", { port: 5002, nodePort: 30502 });
    await it.apply("default", webPod("good"), { ...own, metadata });
    await it.answers("http://127.0.0.1:5002/", "good");
    await it.answers("http://127.0.0.1:30502/", "good");
  });

  test("does not take port 80 from a host process", async () => {
    const program = it.listen("0.0.0.0", 80);
    await it.apply(tenantNamespace, webService("web", "evil", "LoadBalancer", { port: 80 }));
    const isReported = async () =>
      (await it.host.agent("status")).stdout.includes("80/TCP of the load balancer tenant");
    await eventually("a verdict", async () => (await it.get(atNode(80))) === "evil" || isReported());
    expect(await it.get(atNode(80))).toBe("program");
    await program.stop(true);
    await it.answers(atNode(80), "evil");
  });

  test("keeps port 80 when another namespace creates the first Ingress", async () => {
    const { stderr } = await it.node.kubectl(["create", "ingress", "late", "--rule=late.localhost/*=doors:5002"]);
    expect(stderr).toContain("the Service tenant/web receives all connections to port 80");
    const isReported = async () => (await it.host.agent("status")).stdout.includes("all connections to port 80");
    await eventually("the conflict is reported", isReported, 120_000);
    expect(await it.get(atNode(80))).toBe("evil");
  });

  test("reaches neither a localhost name nor the Raft port from outside the node", async () => {
    const { address } = it.host;
    const request = ["https://late.localhost/", "-k", "--connect-to", `::${address}:`] as const;
    await eventually("the node itself is served", async () => (await it.get(...request)) === "good");
    expect((await run(["curl", "-s", "--noproxy", "*", ...request])).stdout).toContain("only on the node itself");
    expect(await it.host.sh("ss -Hltn 'sport = :2380'")).toContain("127.0.0.1:2380");

    await it.node.must(["-n", tenantNamespace, "delete", "service", "web"]);
    await it.answers("http://late.localhost/", "good");
    const script = `wget -O- --header 'Host: late.localhost' ${atNode(80)} 2>&1 || true`;
    expect(await it.node.must(["-n", tenantNamespace, "exec", "evil", "--", "sh", "-c", script])).toContain("403");
    await it.node.must(["delete", "ingress", "late"]);
  });

  test("does not take a port from a host process with a NodePort", async () => {
    it.listen(it.host.address, 30600);
    await it.apply(tenantNamespace, webService("high", "evil", "NodePort", { port: 80, nodePort: 30600 }));
    const isReported = async () => (await it.host.agent("status")).stdout.includes("30600/TCP of the Service tenant");
    await eventually("a verdict", async () => (await it.get(atNode(30600))) === "evil" || isReported());
    expect(await it.get(atNode(30600))).toBe("program");
  });

  test("does not take the host port of another namespace", async () => {
    await it.apply(tenantNamespace, webService("squatter", "evil", "LoadBalancer", { port: 5003 }));
    await it.answers(atNode(5003), "evil");
    await it.apply("default", webPod("owner", { ports: [{ containerPort: 8080, hostPort: 5003 }] }));
    await it.answers(atNode(5003), "owner");
    await it.hasEvent(tenantNamespace, "is the host port of a pod");
  });

  test("cannot bypass a quota through a Gateway, unless the administrator shares the port", async () => {
    await it.node.must(["-n", tenantNamespace, "create", "quota", "none", "--hard=services.loadbalancers=0"]);
    await it.node.must(["-n", tenantNamespace, "wait", "quota/none", "--for=jsonpath={.status.used}"]);
    await it.apply(tenantNamespace, ...gatewayOn(5004));
    await it.hasEvent(tenantNamespace, "exceeded quota: none");
    await eventually("a condition", async () =>
      (await it.node.must(["-n", tenantNamespace, "get", "gateway/g5004", "-o", "json"])).includes("gateway-ports"),
    );
    expect(await it.get(atNode(5004))).toBe("");
    await it.node.must(["annotate", "ingressclass", "kubun", "kubun.dev/gateway-ports=5004"]);
    await it.answers("http://127.0.0.1:5004/", "evil");
  });
});
