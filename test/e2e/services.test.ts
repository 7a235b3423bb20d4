/** Tests Service features beyond ClusterIPs. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason, request } from "./harness.ts";
import { buildAgentImage, busyboxImage, importBusybox, selfImage } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("Services", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await Promise.all([buildAgentImage(cluster), importBusybox(cluster)]);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  /** Returns the log: `kubectl run --attach` misses what a container prints before the client is attached. */
  const runInPod = async (...command: readonly string[]) => {
    await cluster.must(["run", "client", "--image", busyboxImage, "--restart=Never", "--", ...command]);
    await cluster.must(["wait", "pod/client", "--for=jsonpath={.status.containerStatuses[0].state.terminated}"]);
    const reason = await cluster.must(["get", "pod/client", "-o", "jsonpath={..terminated.reason}"]);
    const log = await cluster.must(["logs", "client"]);
    await cluster.must(["delete", "pod/client"]);
    if (reason !== "Completed") throw new Error(`${command.join(" ")} failed: ${log}`);
    return log;
  };

  test("the kube-dns Service has the cluster DNS IP, and DNS survives its update and deletion", async () => {
    const address = () =>
      cluster.must(["get", "service/kube-dns", "-n", "kube-system", "-o", "jsonpath={.spec.clusterIP}"]);
    const ask = (name: string) =>
      runInPod("sh", "-c", `nslookup kubernetes.default.svc.cluster.local && nslookup ${name}`);
    expect(await address()).toBe("10.43.0.10");
    expect(await ask("kube-dns.kube-system.svc.cluster.local")).toContain("Address: 10.43.0.10");
    await cluster.must(["set", "selector", "service/kube-dns", "-n", "kube-system", "app=none"]);
    expect(await ask("kube-dns.kube-system.svc.cluster.local")).toContain("Address: 10.43.0.10");
    await cluster.must(["delete", "service/kube-dns", "-n", "kube-system"]);
    expect(await ask("kubernetes.default.svc.cluster.local")).toContain("Address: 10.43.0.1");
    expect(await address()).toBe("10.43.0.10");
  });

  /** Creates a Service of type LoadBalancer for the web server. */
  const expose = (name: string, port: number) =>
    cluster.must([
      "expose",
      "deployment/web",
      `--name=${name}`,
      "--type=LoadBalancer",
      `--port=${port}`,
      "--target-port=8080",
    ]);
  const addressOf = (name: string) =>
    cluster.must(["get", `service/${name}`, "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}"]);

  test("a LoadBalancer Service gets the node's address; a second Service on that port is pending and reports the conflict", async () => {
    await expose("front", 8088);
    await cluster.must(["wait", "service/front", "--for=jsonpath={.status.loadBalancer.ingress}", "--timeout=30s"]);
    const address = await addressOf("front");
    expect((await request(`http://${address}:8088/`)).message).toBe("hello from kubun");

    await expose("rival", 8088);
    const reason = "reason=SyncLoadBalancerFailed,involvedObject.name=rival";
    const message = await eventually("an Event about the port", async () => {
      const path = "jsonpath={.items[*].message}";
      return (await cluster.must(["get", "events", "--field-selector", reason, "-o", path])) || undefined;
    });
    expect(message).toContain("port 8088/TCP of the nodes belongs to the Service default/front");
    expect(await cluster.must(["get", "service/rival"])).toContain("<pending>");

    await cluster.must(["delete", "service/front"]);
    await cluster.must(["wait", "service/rival", "--for=jsonpath={.status.loadBalancer.ingress}", "--timeout=30s"]);
    expect((await request(`http://${address}:8088/`)).message).toBe("hello from kubun");
    await cluster.must(["delete", "service/rival"]);
  });

  test("with externalTrafficPolicy Local, healthCheckNodePort reports whether the node has endpoints", async () => {
    await expose("local", 8089);
    await cluster.must(["patch", "service/local", "-p", JSON.stringify({ spec: { externalTrafficPolicy: "Local" } })]);
    const port = await cluster.must(["get", "service/local", "-o", "jsonpath={.spec.healthCheckNodePort}"]);
    const check = async () => {
      const response = await fetch(`http://127.0.0.1:${port}/`, { headers: { Connection: "close" } }).catch(
        () => undefined,
      );
      return response && [response.status, (await response.json()) as unknown];
    };
    const answer = await eventually("the port is open", check);
    const service = { namespace: "default", name: "local" };
    expect(answer).toEqual([200, { service, localEndpoints: 3, serviceProxyHealthy: true }]);
    await cluster.must(["set", "selector", "service/local", "app=none"]);
    await eventually("no endpoints", async () => (await check())?.[0] === 503);
    await cluster.must(["delete", "service/local"]);
  });

  const apply = (...objects: readonly object[]) =>
    cluster.must(["apply", "-f", "-"], { stdin: objects.map((each) => JSON.stringify(each)).join("\n---\n") });
  const fetchInside = (url: string) => runInPod("wget", "-qO-", url);

  test("a terminating pod keeps serving while the Service has no other endpoint", async () => {
    await cluster.must([
      "run",
      "last",
      "--image",
      selfImage,
      "--port=8080",
      "--expose",
      "--",
      "hello",
      "--drain-ms",
      "600000",
    ]);
    const address = await cluster.must(["get", "service/last", "-o", "jsonpath={.spec.clusterIP}"]);
    const ask = () => request(`http://${address}:8080/`);
    await eventually("an answer", ask);
    await cluster.must(["delete", "pod/last", "--wait=false", "--grace-period=600"]);
    await eventually("the signal", async () => (await cluster.must(["logs", "last"])).includes("draining"));
    const conditions = [
      "get",
      "endpointslices",
      "-l",
      "kubernetes.io/service-name=last",
      "-o",
      "jsonpath={..conditions}",
    ];
    await eventually("the slice", async () => (await cluster.must(conditions)).includes('"terminating":true'));
    expect(JSON.parse(await cluster.must(conditions))).toEqual({ ready: false, serving: true, terminating: true });
    expect((await ask()).pod).toBe("last");
    await cluster.must(["delete", "pod/last", "service/last", "--now"]);
  });

  test("ClusterIPs are IPAddress objects, and can be allocated from an additional ServiceCIDR", async () => {
    const address = await cluster.must(["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
    expect(await cluster.must(["get", "ipaddress", address])).toContain("services/default/web");
    const { code, stderr } = await cluster.kubectl(["delete", "ipaddress", address]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("the Service default/web uses the address")]);

    const range = { apiVersion: "networking.k8s.io/v1", kind: "ServiceCIDR", metadata: { name: "more" } };
    await apply({ ...range, spec: { cidrs: ["10.44.0.0/24"] } });
    await cluster.must(["wait", "servicecidr/more", "--for=condition=Ready", "--timeout=30s"]);
    const spec = { clusterIP: "10.44.0.7", selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080 }] };
    await apply({ apiVersion: "v1", kind: "Service", metadata: { name: "far" }, spec });
    // The pod can start before the new Service's endpoints and rules exist.
    const answer = await eventually("an answer", async () => JSON.parse(await fetchInside("http://10.44.0.7/")));
    expect(answer).toMatchObject({ message: "hello from kubun" });
    await cluster.must(["delete", "service/far", "servicecidr/more"]);
  });

  test("a Service without selector routes to its Endpoints", async () => {
    const ip = await cluster.must(["get", "pods", "-l", "app=web", "-o", "jsonpath={.items[0].status.podIP}"]);
    const metadata = { name: "elsewhere" };
    const subsets = [{ addresses: [{ ip }], ports: [{ port: 8080 }] }];
    await apply(
      { apiVersion: "v1", kind: "Service", metadata, spec: { ports: [{ port: 80 }] } },
      { apiVersion: "v1", kind: "Endpoints", metadata, subsets },
    );
    const address = await cluster.must(["get", "service/elsewhere", "-o", "jsonpath={.spec.clusterIP}"]);
    const { message } = await eventually("an answer", () => request(`http://${address}/`));
    expect(message).toBe("hello from kubun");
    await cluster.must(["delete", "service/elsewhere"]);
  });
});
