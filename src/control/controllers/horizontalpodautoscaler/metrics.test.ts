import { expect, test } from "bun:test";
import { createClient } from "#api/client/index.ts";
import type { MetricSpec } from "#api/types/autoscaling.v2.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type MetricContext, readMetric } from "./metrics.ts";

const target = { type: "AverageValue", averageValue: "1" };
const metric = { name: "depth", selector: { matchLabels: { queue: "mail" } } };
const custom = "/apis/custom.metrics.k8s.io/v1beta2/namespaces/shop";

/** The metrics server responds with `answer`, or never if that is undefined. */
async function read(spec: Omit<MetricSpec, "type">, answer: object | undefined) {
  const asked: string[] = [];
  const transport = async ({ url }: Request): Promise<Response> => {
    const { pathname, search } = new URL(url);
    if (pathname === "/apis/custom.metrics.k8s.io") return Response.json({ preferredVersion: { version: "v1beta2" } });
    asked.push(decodeURIComponent(pathname + search));
    return answer ? Response.json(answer) : new Promise(() => undefined);
  };
  const findKind = ({ kind }: { kind: string }) =>
    kind === "Namespace" ? { group: "", plural: "namespaces" } : { group: "networking.k8s.io", plural: "ingresses" };
  const world = createFakeWorld();
  const context = {
    world,
    client: createClient({ transport, userAgent: "test" }),
    kinds: { findKind },
  } as unknown as MetricContext;
  const reading = readMetric(context, { type: "", ...spec }, { namespace: "shop", selector: "app=web" });
  if (!answer) await world.advance(10_000);
  return { reading: await reading, asked };
}

test("a ContainerResource metric reads one container of each pod", async () => {
  const containers = [
    { name: "app", usage: { cpu: "250000000n" } },
    { name: "proxy", usage: { cpu: "1" } },
  ];
  const items = [{ metadata: { name: "p" }, timestamp: "1970-01-01T00:01:00Z", window: "15s", containers }];
  expect(await read({ containerResource: { name: "cpu", container: "app", target } }, { items })).toEqual({
    reading: { type: "pods", byName: new Map([["p", { milli: 250, sinceMs: 45_000 }]]) },
    asked: ["/apis/metrics.k8s.io/v1beta1/namespaces/shop/pods?labelSelector=app=web"],
  });
});

test("reads custom metrics for pods, for an object and for the autoscaler's namespace", async () => {
  const answer = { items: [{ describedObject: { name: "p" }, value: "1500m" }] };
  expect(await read({ pods: { metric, target } }, answer)).toEqual({
    reading: { type: "pods", byName: new Map([["p", { milli: 1500, sinceMs: 0 }]]) },
    asked: [`${custom}/pods/*/depth?labelSelector=app=web&metricLabelSelector=queue=mail`],
  });
  const about = (kind: string) =>
    read({ object: { describedObject: { kind, name: "other" }, metric: { name: "depth" }, target } }, answer);
  expect(await about("Ingress")).toEqual({
    reading: { type: "total", milli: 1500 },
    asked: [`${custom}/ingresses.networking.k8s.io/other/depth`],
  });
  expect((await about("Namespace")).asked).toEqual([`${custom}/metrics/depth`]);
});

test("external metric values are summed", async () => {
  expect(await read({ external: { metric, target } }, { items: [{ value: "2" }, { value: "3k" }] })).toEqual({
    reading: { type: "total", milli: 3_002_000 },
    asked: ["/apis/external.metrics.k8s.io/v1beta1/namespaces/shop/depth?labelSelector=queue=mail"],
  });
});

test.each([[{ items: [] }], [{ items: [{ value: "much" }] }], [{ items: 7, length: 1 }], [undefined]])(
  "the metrics API response %j causes a metric error",
  async (answer) => expect((await read({ external: { metric, target } }, answer)).reading.type).toBe("failure"),
);
