import { expect, test } from "bun:test";
import type { Node } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { OnNodeProbeResult, NodeProbeResult, ProbeTarget } from "../controller.ts";
import { KubeletProbes } from "./kubelet-probes.ts";

const node: Node = {
  metadata: liveMeta({ name: "n" }),
  status: {
    addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
  },
};
const silence = (silentForMs: number) => ({ silentForMs, graceMs: 4_000, hasHeartbeat: true });

test("a node is probed while its heartbeat is late, and requeued after each result", async () => {
  const world = createFakeWorld();
  const rounds: (readonly ProbeTarget[])[] = [];
  let answer: NodeProbeResult = "accepted";
  const probes = new KubeletProbes(world, (targets, onAnswer) => {
    rounds.push(targets);
    return Promise.resolve().then(() => onAnswer("n", answer));
  });
  const woken: string[] = [];
  const stop = probes.watch().start((key) => void woken.push(key));

  probes.observe(node, silence(1_999));
  await world.advance(5_000);
  expect(rounds).toEqual([]);

  probes.observe(node, silence(2_000));
  expect(probes.isSuspect("n")).toBe(true);
  await world.advance(2_500);
  expect(rounds).toEqual(Array(3).fill([{ name: "n", address: "192.0.2.1", port: 10250 }]));
  expect(woken).toEqual(["n", "n", "n"]);
  expect(probes.observe(node, silence(4_500)).probe).toEqual({ answer: "accepted", unansweredForMs: 500 });
  expect([probes.isSuspect("n"), probes.isAnswering("n")]).toEqual([false, true]);

  answer = "none";
  await world.advance(2_000);
  expect(probes.observe(node, silence(6_500)).probe).toEqual({ answer: "none", unansweredForMs: 2_500 });

  probes.observe(node, silence(0));
  await world.advance(2_000);
  expect([rounds.length, probes.isSuspect("n")]).toEqual([5, false]);
  stop();
});

test("a node counts as responsive only once this server has observed a heartbeat", () => {
  const probes = new KubeletProbes(createFakeWorld(), () => new Promise(() => {}));
  probes.observe(node, { ...silence(0), hasHeartbeat: false });
  expect(probes.isAnswering("n")).toBe(false);
  probes.observe(node, silence(0));
  expect(probes.isAnswering("n")).toBe(true);
  probes.observe(node, silence(2_000));
  expect(probes.isAnswering("n")).toBe(false);
});

test("a response takes effect immediately, and overrides a timeout from an earlier round", async () => {
  const world = createFakeWorld();
  const rounds: OnNodeProbeResult[] = [];
  const probes = new KubeletProbes(world, (_targets, onAnswer) => {
    rounds.push(onAnswer);
    return new Promise(() => {});
  });
  const stop = probes.watch().start(() => {});
  probes.observe(node, silence(2_000));
  await world.advance(1_500);
  const [first, second] = rounds;
  second!("n", "accepted");
  expect(probes.isSuspect("n")).toBe(false);
  first!("n", "none");
  expect(probes.isSuspect("n")).toBe(false);
  stop();
});

test("a node whose port is unknown is not probed", () => {
  const probes = new KubeletProbes(createFakeWorld(), () => Promise.reject(new Error("unused")));
  expect(probes.observe({ metadata: liveMeta({ name: "n" }) }, silence(3_000)).probe).toBeUndefined();
});
