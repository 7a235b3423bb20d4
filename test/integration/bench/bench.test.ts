/** Runs `agent bench` at small sizes. Each benchmark must finish, report plausible figures, and pass its checks. */
import { join } from "node:path";
import { expect, test } from "bun:test";
import { loadControlPlane } from "#cmd/agent/composition.ts";
import {
  runApiBench,
  runMillionPodsBench,
  runReconcileBench,
  runSchedulerBench,
  schedulerWorkloads,
} from "#lab/bench/index.ts";
import { type BenchReport, apiBenchReport, millionPodsReport } from "#lab/bench/report.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { testDirectory } from "../../support/test-directory.ts";

function expectWords(report: BenchReport, ofVerdict: string): void {
  expect(JSON.stringify(report)).not.toMatch(/undefined|NaN|null|P\d\d/);
  expect(report.verdict).toContain(ofVerdict);
}

const root = testDirectory();
const composition = await loadControlPlane();

const common = (name: string, members: 1 | 3 = 1) => ({
  world: createSystemWorld({ level: "error" }),
  composition,
  directory: join(root, name),
  members,
  batches: true,
  onProgress: () => undefined,
});

const podFailures = { startMs: 10, crashing: 0.1 };

test("agent bench scheduler runs with three members", async () => {
  const workload = schedulerWorkloads.find(({ name }) => name === "SchedulingPodAntiAffinity")!;
  const size = { nodes: 20, initPods: 5, pods: 10 };
  const results = await runSchedulerBench({ ...common("scheduler", 3), workload, size });
  expect(results).toMatchObject({ workload: workload.name, ...size, violations: [] });
  expect(results).not.toHaveProperty("upstreamFloorPodsPerSecond");
  expect(results.podsPerSecond).toBeGreaterThan(0);
});

test("agent bench million runs to completion", async () => {
  const results = await runMillionPodsBench({
    ...common("million"),
    nodes: 5,
    deployments: 3,
    pods: 50,
    services: false,
    podFailures,
  });
  expect(results).toMatchObject({ pods: 50, violations: [] });
  expect(results.samples.at(-1)?.running).toBe(50);
  expect(results.furtherPodBoundP99Ms).toBeGreaterThan(0);
  expectWords(millionPodsReport(results), "50 pods on 5 nodes");
});

test("agent bench api runs to completion", async () => {
  const results = await runApiBench({ ...common("api"), objects: 20, concurrency: 4, secondsEach: 0.1 });
  const rates = Object.keys(results).filter((name) => name.endsWith("PerSecond"));
  expect(rates).toEqual(["get", "create", "patch", "list", "list500"].map((name) => `${name}PerSecond`));
  expect(rates.every((name) => results[name]! > 0)).toBe(true);
  expect(apiBenchReport(results).rows).toHaveLength(15);
  expectWords(apiBenchReport(results), "pod updates");
});

test("agent bench reconcile runs to completion", async () => {
  const sizes = {
    nodes: 4,
    deployments: [1, 3],
    replicas: 20,
    idleSeconds: 0.1,
    services: true,
    podFailures: { startMs: 10, crashing: 0 },
  };
  const results = await runReconcileBench({ ...common("reconcile"), ...sizes });
  expect(results["change3SettledP99Ms"]).toBeGreaterThanOrEqual(results["change3ObservedP50Ms"] as number);
  expect(Object.values(results).filter((each) => typeof each === "number" && !Number.isFinite(each))).toEqual([]);
  expect(results["largeCallsPerPod"]).toMatchObject({ "replicaset-controller create pods": 1 });
});
