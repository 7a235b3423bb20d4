import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { Backend } from "#node/proxy/index.ts";
import { UpstreamHosts } from "./upstream-hosts.ts";

const backend = { namespace: "default", service: "web", port: 80 };
const endpointOf = (index: number): Backend => ({ address: `10.42.0.${index}`, port: 80, local: true });
const a = endpointOf(1);
const b = endpointOf(2);

function refuse(hosts: UpstreamHosts, endpoint: Backend): void {
  hosts.startRequest(endpoint, backend);
  hosts.markUnhealthy(endpoint);
  hosts.endRequest(endpoint);
}

test("an endpoint that has refused a connection is avoided for ten seconds, unless it is the only one", async () => {
  const world = createFakeWorld();
  const hosts = new UpstreamHosts(world.clock);
  refuse(hosts, a);
  await world.advance(9_999);
  expect(hosts.preferHealthy([a, b])).toEqual([b]);
  expect(hosts.preferHealthy([a])).toEqual([a]);
  await world.advance(1);
  expect(hosts.preferHealthy([a, b])).toEqual([a, b]);
});

test("active requests are counted for each endpoint", () => {
  const hosts = new UpstreamHosts(createFakeWorld().clock);
  for (const endpoint of [a, a, b]) hosts.startRequest(endpoint, backend);
  hosts.endRequest(b);
  expect([hosts.activeRequestsOf(a), hosts.activeRequestsOf(b), hosts.size]).toEqual([2, 0, 1]);
});

test("endpoint entries for deleted pods are pruned", async () => {
  const world = createFakeWorld();
  const hosts = new UpstreamHosts(world.clock);
  for (let index = 0; index < 100; index++) {
    refuse(hosts, endpointOf(index));
    await world.advance(10_000);
  }
  expect(hosts.size).toBe(1);
});
