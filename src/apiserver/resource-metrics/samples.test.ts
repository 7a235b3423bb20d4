import { expect, test } from "bun:test";
import { parseMetricsSample, usageBetween } from "./samples.ts";

interface Container {
  readonly name: string;
  readonly cpuSeconds: number;
  readonly startedAtMs?: number;
}

function sampleOf(atMs: number, nodeCpuSeconds: number, containers: readonly Container[]) {
  const series = containers.flatMap(({ name, cpuSeconds, startedAtMs = 1000 }) => {
    const labels = `{container="${name}",namespace="default",pod="web"}`;
    return [
      `container_cpu_usage_seconds_total${labels} ${cpuSeconds} ${atMs}`,
      `container_memory_working_set_bytes${labels} 2048 ${atMs}`,
      `container_start_time_seconds${labels} ${startedAtMs / 1000}`,
    ];
  });
  const node = [`node_cpu_usage_seconds_total ${nodeCpuSeconds} ${atMs}`, `node_memory_working_set_bytes 1e6 ${atMs}`];
  return parseMetricsSample(
    ["# HELP node_cpu_usage_seconds_total CPU", ...series, ...node, "scrape_error 0", ""].join("\n"),
  );
}

const coresOf = (...[before, now]: readonly ReturnType<typeof sampleOf>[]) => {
  const { node, pods } = usageBetween(before!, now!);
  const ofPod = [...(pods.get("default/web") ?? [])].map(([name, { cpuCores }]) => [name, cpuCores]);
  return { node: node?.cpuCores, ...Object.fromEntries(ofPod) } as Record<string, number | undefined>;
};

const before = sampleOf(10_000, 5, [{ name: "app", cpuSeconds: 3 }]);

test("CPU is averaged, and memory is the current value", () => {
  const now = sampleOf(20_000, 10, [{ name: "app", cpuSeconds: 5 }]);
  expect(usageBetween(before, now)).toEqual({
    node: { atMs: 20_000, windowMs: 10_000, cpuCores: 0.5, memoryBytes: 1_000_000 },
    pods: new Map([
      ["default/web", new Map([["app", { atMs: 20_000, windowMs: 10_000, cpuCores: 0.2, memoryBytes: 2048 }]])],
    ]),
  });
});

test("usage of a container that started after the first sample is measured from its start time", () => {
  const restarted = sampleOf(20_000, 5, [{ name: "app", cpuSeconds: 4, startedAtMs: 15_000 }]);
  expect(coresOf(before, restarted)).toEqual({ node: 0, app: 0.8 });
  const more = sampleOf(20_000, 5, [
    { name: "app", cpuSeconds: 3 },
    { name: "new", cpuSeconds: 1, startedAtMs: 19_000 },
  ]);
  expect(coresOf(before, more)).toEqual({ node: 0, app: 0, new: 1 });
});

test("no usage is reported for a zero sample interval or missing values", () => {
  expect(coresOf(before, before)).toEqual({ node: undefined });
  expect(parseMetricsSample("scrape_error 1\nnode_cpu_usage_seconds_total 1 5\n")).toEqual({
    node: undefined,
    pods: new Map(),
  });
});
