import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createSimulatedRuntime } from "#node/runtime/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { PodFreezeTracker } from "../storage/freezes.ts";
import { createProbeManager } from "./probe-manager.ts";

test("probe failures are ignored only while the pod is frozen", async () => {
  const world = createFakeWorld();
  const host = createInMemoryKubeletHost();
  const freezes = new PodFreezeTracker(world.clock);
  const problems: string[] = [];
  const probes = createProbeManager({
    world,
    host,
    runtime: createSimulatedRuntime({ world }),
    wasFrozen: (podUid, sinceMs) => freezes.wasFrozen(podUid, sinceMs),
    onChange() {},
    onRun() {},
    onProblem: ({ kind }) => void problems.push(kind),
  });
  const container = { name: "db", livenessProbe: { httpGet: { port: 80 }, periodSeconds: 1, failureThreshold: 1 } };
  const reported = { started: true, ready: true };
  const thaw = freezes.begin(["pod"]);
  probes.watch("pod", [
    {
      pod: { metadata: namespacedMeta(), spec: { containers: [] } },
      containerId: "c",
      container,
      podIp: "10.0.0.1",
      startedAtMs: 0,
      reported,
      isTerminating: false,
    },
  ]);

  await world.advance(5_500);
  expect(host.requests.length).toBeGreaterThan(4);
  expect([probes.resultOf("c").failed, problems]).toEqual([undefined, []]);

  thaw();
  await world.advance(1_000);
  expect([probes.resultOf("c").failed, problems]).toEqual(["liveness", ["liveness"]]);
});
