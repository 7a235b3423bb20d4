/** The HTTP proxy for Services with a ServiceTraffic: held requests, the share of a canary, and the reports. */
import { expect, test } from "bun:test";
import type { Client } from "#api/client/index.ts";
import {
  zeroTrafficCounts,
  type ServiceTraffic,
  type ServiceTrafficSpec,
  sumTrafficCounts,
  type TrafficReport,
} from "#api/index.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { ServiceTrafficMeter } from "#features/ingress/proxy/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { TrafficReporter } from "#node/proxy/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { MemoryInformer } from "../../netns/memory-informer.ts";
import { until } from "../../support/eventually.ts";
import { startTestProxy } from "./test-proxy.ts";

const metadata = { namespace: "default", name: "web" };

/** The pod at 127.0.0.1 echoes the body, and the one at 127.0.0.2 fails. */
async function start(spec: ServiceTrafficSpec) {
  const world = createFakeWorld();
  const reports: (TrafficReport | null)[] = [];
  const patch = async (_resource: unknown, _name: unknown, body: Required<ServiceTraffic>) =>
    void reports.push(body.status.reports!["n1/ingress"]!);
  const reporter = new TrafficReporter({ world, client: { patch } as unknown as Client, name: "n1/ingress" });
  const traffic = new MemoryInformer<ServiceTraffic>().put({ metadata: namespacedMeta(metadata), spec });
  const endpointSlices = new MemoryInformer<EndpointSlice>();
  const good = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => new Response(await request.bytes()),
  });
  const bad = Bun.serve({ hostname: "127.0.0.2", port: 0, fetch: () => new Response("", { status: 500 }) });
  const defaultBackend = { service: { name: "web", port: { number: 80 } } };
  const front = await startTestProxy({ world, endpointSlices, measured: new ServiceTrafficMeter(traffic, reporter) });
  front.service("web", []);
  front.ingresses.put({ metadata: namespacedMeta(metadata), spec: { ingressClassName: "kubun", defaultBackend } });
  return {
    world,
    reports,
    traffic,
    good,
    bad,
    post: (body: string | Uint8Array = "") => fetch(`http://127.0.0.1:${front.port}/`, { method: "POST", body }),
    /** Waits until the proxy has reported a request. */
    isReported: () => until(() => world.advance(0).then(() => reports.length > 0)),
    addEndpoint({ hostname = "", port = 0 }: typeof good) {
      endpointSlices.put({
        metadata: namespacedMeta({ ...metadata, name: hostname, labels: { "kubernetes.io/service-name": "web" } }),
        addressType: "IPv4",
        endpoints: [{ addresses: [hostname] }],
        ports: [{ name: "", port }],
      });
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([front[Symbol.asyncDispose](), good.stop(true), bad.stop(true)]);
    },
  };
}

test("a request and its body are held during scale from zero, and reported until a pod is ready", async () => {
  await using proxy = await start({ holdRequests: true });
  const body = new Uint8Array(3_000_000).map((_, at) => at * 31);
  const response = proxy.post(body);
  await proxy.isReported();
  await proxy.world.advance(4_000);
  expect(proxy.reports.map((each) => each?.requests)).toEqual([1, 0, 0]);
  proxy.addEndpoint(proxy.good);
  expect(Bun.hash(await (await response).bytes())).toBe(Bun.hash(body));
  await proxy.world.advance(10_000);
  expect(proxy.reports.slice(3)).toMatchObject([{ responses: 1, errors: 0 }, null]);
});

test.each(["the time is over", "the autoscaler is gone"])("a held request is rejected when %s", async (why) => {
  await using proxy = await start({ holdRequests: true });
  const response = proxy.post();
  await proxy.isReported();
  if (why === "the time is over") await proxy.world.advance(120_000);
  else proxy.traffic.delete({ metadata: namespacedMeta(metadata), spec: {} });
  expect((await response).status).toBe(503);
});

test("a canary receives its traffic weight regardless of pod count, and its errors are counted separately", async () => {
  await using proxy = await start({ canary: { addresses: ["127.0.0.2"], percent: 10 } });
  for (const each of [proxy.good, proxy.bad]) proxy.addEndpoint(each);
  let failed = 0;
  for (let count = 0; count < 300; count++) failed += Number(!(await proxy.post()).ok);
  expect(failed).toBeWithin(15, 50);
  await proxy.world.advance(10_000);
  expect(proxy.reports.reduce((sum, each) => sumTrafficCounts(sum, each ?? {}), zeroTrafficCounts)).toEqual({
    requests: 300,
    responses: 300,
    errors: failed,
    canaryResponses: failed,
    canaryErrors: failed,
  });
});
