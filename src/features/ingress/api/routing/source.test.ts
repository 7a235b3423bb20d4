import { expect, test } from "bun:test";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import type { HostClaim } from "../kinds/host-claim.ts";
import { ingressControllerName } from "./settings.ts";
import { RoutingSource } from "./source.ts";

function createSource() {
  const world = createFakeWorld();
  const ingresses = new MemoryInformer<Ingress>();
  const services = new MemoryInformer<Service>();
  const others = { claims: new MemoryInformer<HostClaim>(), classes: new MemoryInformer<IngressClass>() };
  const source = new RoutingSource({ ingresses, services, ...others }, { clock: world.clock, share: 0.1 });
  return { world, ingresses, services, ...others, source };
}

/** Returns how many calls a thousand changes cause by 179 ms and by 180 ms after a plan that took 20 ms. */
async function callsAfterPlanOf(hosts: number): Promise<readonly number[]> {
  const { world, ingresses, classes, source } = createSource();
  classes.put({ metadata: liveMeta({ name: "kubun" }), spec: { controller: ingressControllerName } });
  const backend = { service: { name: "web", port: { number: 80 } } };
  const http = { paths: [{ path: "/", pathType: "Prefix" as const, backend }] };
  const rules = Array.from({ length: hosts }, (_, index) => ({ host: `h${index}.test`, http }));
  ingresses.put({
    metadata: namespacedMeta({ namespace: "n", name: "first" }),
    spec: { ingressClassName: "kubun", rules },
  });
  let calls = 0;
  source.subscribe(() => calls++);
  calls = 0;
  const beganMs = world.clock.monotonicMs();
  source.plan({ ports: [80, 443], userOfPort: () => undefined });
  await world.advance(20);
  source.pauseAfter(beganMs);
  for (let index = 0; index < 1_000; index++)
    ingresses.put({ metadata: namespacedMeta({ namespace: "n", name: `a${index}` }), spec: {} });
  await world.advance(179);
  const early = calls;
  await world.advance(1);
  return [early, calls];
}

test("after a large routing plan, a thousand changes are coalesced into one delayed callback", async () => {
  expect(await callsAfterPlanOf(200)).toEqual([0, 1]);
});

test("a small routing plan causes no delay, however long it took", async () => {
  expect(await callsAfterPlanOf(10)).toEqual([1_000, 1_000]);
});

test("subscribers are notified only of changes that can affect the plan", () => {
  const { ingresses, services, source } = createSource();
  const calls = { plain: 0, withStatus: 0 };
  source.subscribe(() => calls.plain++);
  source.subscribe(() => calls.withStatus++, { withStatus: true });
  const metadata = { namespace: "n", name: "a", generation: 1 };
  ingresses.put({ metadata: namespacedMeta(metadata), spec: {} });
  ingresses.put({ metadata: namespacedMeta(metadata), spec: {}, status: { loadBalancer: {} } });
  expect(calls).toEqual({ plain: 1, withStatus: 2 });
  ingresses.put({ metadata: namespacedMeta({ ...metadata, annotations: { a: "b" } }), spec: {} });
  ingresses.put({ metadata: namespacedMeta({ ...metadata, annotations: { a: "b" }, generation: 2 }), spec: {} });
  expect(calls.plain).toBe(3);

  services.put({ metadata: namespacedMeta(metadata), spec: {} });
  expect(calls.plain).toBe(3);
  source.findService("n/a");
  services.put({ metadata: namespacedMeta(metadata), spec: {} });
  expect(calls.plain).toBe(4);
});
