import { expect, test } from "bun:test";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import type { HostClaim } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { RoutingSource } from "./source.ts";

test("subscribers learn only of changes that can concern the plan", () => {
  const ingresses = new MemoryInformer<Ingress>();
  const services = new MemoryInformer<Service>();
  const source = new RoutingSource({
    ingresses,
    services,
    claims: new MemoryInformer<HostClaim>(),
    classes: new MemoryInformer<IngressClass>(),
  });
  const calls = { plain: 0, withStatus: 0 };
  source.subscribe(() => calls.plain++);
  source.subscribe(() => calls.withStatus++, { withStatus: true });
  const metadata = { namespace: "n", name: "a", generation: 1 };
  ingresses.put({ metadata });
  ingresses.put({ metadata, status: { loadBalancer: {} } });
  expect(calls).toEqual({ plain: 1, withStatus: 2 });
  ingresses.put({ metadata: { ...metadata, annotations: { a: "b" } } });
  ingresses.put({ metadata: { ...metadata, annotations: { a: "b" }, generation: 2 } });
  expect(calls.plain).toBe(3);

  services.put({ metadata });
  expect(calls.plain).toBe(3);
  source.findService("n/a");
  services.put({ metadata });
  expect(calls.plain).toBe(4);
});
