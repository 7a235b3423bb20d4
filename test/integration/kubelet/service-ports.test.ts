import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { closedPortsOf } from "#api/kubun/index.ts";
import { startKubelet } from "./harness.ts";
import { isReady } from "./pods.ts";

test("a refused target port is recorded until it opens, and is not checked afterwards", async () => {
  await using t = await startKubelet();
  const open = 8080;
  const redirected = 443;
  const closed = 80;
  const listeners = [{ address: "::", port: open }];
  const dialed = new Set<number>();
  let reads = 0;
  t.host.listeners = async () => {
    reads++;
    return listeners;
  };
  t.host.onTcp = ({ port }) => {
    dialed.add(port);
    if (port !== redirected) throw new Error("connect: connection refused");
  };

  const labels = { app: "web" };
  const { metadata } = await t.createPod("p", {}, { labels });
  await t.until("p", isReady);
  const ports = [open, redirected, closed].map((port) => ({ name: `p${port}`, port }));
  await t.client.create(resourceReferences.services, {
    metadata: { name: "web", namespace: metadata.namespace },
    spec: { selector: labels, ports },
  });
  const pod = await t.until("p", (each) => closedPortsOf(each!) !== undefined);
  expect(closedPortsOf(pod)).toMatchObject({ ports: [closed], message: expect.stringContaining("[::]:8080") });
  expect([...dialed]).toEqual([redirected, closed]);

  listeners.push({ address: "0.0.0.0", port: closed });
  await t.until("p", (each) => closedPortsOf(each!) === undefined);
  reads = 0;
  const endMs = t.world.clock.now() + 25_000;
  await t.until("p", () => t.world.clock.now() > endMs);
  expect(reads).toBe(0);
});
