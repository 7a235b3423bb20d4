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
import { testFolder } from "../../support/test-folder.ts";

function expectWords(report: BenchReport, ofVerdict: string): void {
  expect(JSON.stringify(report)).not.toMatch(/undefined|NaN|null|P\d\d/);
  expect(report.verdict).toContain(ofVerdict);
}

const root = testFolder();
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
  const figures = await runSchedulerBench({ ...common("scheduler", 3), workload, size });
  expect(figures).toMatchObject({ workload: workload.name, ...size, violations: [] });
  expect(figures).not.toHaveProperty("upstreamFloorPodsPerSecond");
  expect(figures.podsPerSecond).toBeGreaterThan(0);
});

test("agent bench million runs to completion", async () => {
  const figures = await runMillionPodsBench({
    ...common("million"),
    nodes: 5,
    deployments: 3,
    pods: 50,
    services: false,
    podFailures,
  });
  expect(figures).toMatchObject({ pods: 50, violations: [] });
  expect(figures.samples.at(-1)?.running).toBe(50);
  expect(figures.furtherPodBoundP99Ms).toBeGreaterThan(0);
  expectWords(millionPodsReport(figures), "50 pods on 5 nodes");
});

test("agent bench api runs to completion", async () => {
  const figures = await runApiBench({ ...common("api"), objects: 20, concurrency: 4, secondsEach: 0.1 });
  const rates = Object.keys(figures).filter((name) => name.endsWith("PerSecond"));
  expect(rates).toEqual(["get", "create", "patch", "list", "list500"].map((name) => `${name}PerSecond`));
  expect(rates.every((name) => figures[name]! > 0)).toBe(true);
  expect(apiBenchReport(figures).rows).toHaveLength(15);
  expectWords(apiBenchReport(figures), "pod updates");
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
  const figures = await runReconcileBench({ ...common("reconcile"), ...sizes });
  expect(figures["change3SettledP99Ms"]).toBeGreaterThanOrEqual(figures["change3ObservedP50Ms"] as number);
  expect(Object.values(figures).filter((each) => typeof each === "number" && !Number.isFinite(each))).toEqual([]);
  expect(figures["largeCallsPerPod"]).toMatchObject({ "replicaset-controller create pods": 1 });
});
