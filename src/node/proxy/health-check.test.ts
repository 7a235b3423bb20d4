import { expect, test } from "bun:test";
import { notReady, service, slice, testNode } from "#test/netns/objects.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { HealthCheckPorts } from "./io.ts";
import { healthCheckOf } from "./health-check.ts";

const spec = { type: "LoadBalancer", externalTrafficPolicy: "Local", healthCheckNodePort: 30100 } as const;

test("only Services with externalTrafficPolicy Local have a health check, which counts ready local endpoints", () => {
  const endpoints = [
    "10.42.0.5",
    { address: "10.42.0.6", conditions: notReady },
    { address: "10.42.1.5", nodeName: "other" },
  ];
  const slices = [slice("web", endpoints, [{ port: 1 }]), slice("web", ["10.42.0.5"], [{ port: 2 }], { suffix: "2" })];
  const check = (changes: object) =>
    healthCheckOf(service("web", "10.43.0.80", [{}], { ...spec, ...changes }), slices, testNode);
  expect(check({})).toEqual({ port: 30100, namespace: "default", name: "web", localEndpoints: 1 });
  expect(check({ externalTrafficPolicy: "Cluster" })).toBeUndefined();
  expect(check({ type: "NodePort" })).toBeUndefined();
});

test("healthCheckNodePort responds like kube-proxy, and closes when its Service is deleted", async () => {
  const server = new HealthCheckPorts(createSystemWorld({ level: "error" }).log);
  using probe = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const { port } = probe;
  probe.stop(true);
  const check = { port, namespace: "default", name: "web", localEndpoints: 2 };
  const ask = async () => {
    const response = await fetch(`http://127.0.0.1:${port}/healthz`, { headers: { Connection: "close" } });
    return [response.status, response.headers.get("X-Load-Balancing-Endpoint-Weight"), await response.json()];
  };
  const body = { service: { namespace: "default", name: "web" }, localEndpoints: 2, serviceProxyHealthy: true };
  server.set("default/web", check);
  expect(await ask()).toEqual([200, "2", body]);
  server.set("default/web", { ...check, localEndpoints: 0 });
  expect(await ask()).toEqual([503, "0", { ...body, localEndpoints: 0 }]);
  server.set("default/web", check);
  server.setProxyHealthy(false);
  expect(await ask()).toEqual([503, "2", { ...body, serviceProxyHealthy: false }]);
  server.set("default/web", undefined);
  await expect(ask()).rejects.toThrow();
  server.close();
});
