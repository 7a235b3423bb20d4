import type { ControlPlaneComposition } from "#app/index.ts";
import { isDataFormat } from "#cli/output/format.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { lineCharts, type MillionPodsResults, millionPodsReport, runMillionPodsBench } from "#lab/bench/index.ts";
import {
  barWidth,
  controlPlaneFlags,
  controlPlaneOptionsOf,
  parseCountFlag,
  saveBenchResults,
  printBenchResults,
  podFailuresOf,
  withCluster,
  workloadFlags,
} from "./harness.ts";

const syntax = defineCommand(
  "million",
  "measure the time to run a million pods",
  "Start a control plane with simulated nodes in this process, and create Deployments on it. Every pod is " +
    "created, bound and reported Running through ordinary writes to a durable store. The full size needs several GB " +
    "of memory.",
)
  .with(controlPlaneFlags)
  .option("--nodes <number>", "simulated nodes (default: 5000)")
  .option("--deployments <number>", "number of Deployments that the pods are spread over (default: 1000)")
  .option("--pods <number>", "pods (default: 1000000)")
  .with(workloadFlags)
  .examples("agent bench million --pods 100000 --nodes 500", "agent bench million --chart million.svg");

type Options = OptionsOf<typeof syntax>;

export const benchMillionCommand = (composition: ControlPlaneComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => benchMillion(io, composition, ...input));

async function benchMillion(io: Io, composition: ControlPlaneComposition, options: Options): Promise<number> {
  const pods = parseCountFlag("--pods", options.pods, 1_000_000);
  const results = await withCluster(io, options, "registering nodes", (directory, { update }) =>
    runMillionPodsBench({
      ...controlPlaneOptionsOf(options, directory),
      composition,
      pods,
      nodes: parseCountFlag("--nodes", options.nodes, 5_000),
      deployments: parseCountFlag("--deployments", options.deployments, 1_000),
      services: options.services ?? false,
      podFailures: podFailuresOf(options),
      onProgress: ({ running, podsPerSecond, rssMegabytes }) =>
        update(`${bar(running / pods)} ${running} of ${pods} pods run, ${podsPerSecond}/s, ${rssMegabytes} MB`),
    }),
  );
  const series = (name: string, unit: string, valueOf: (sample: MillionPodsResults["samples"][number]) => number) => {
    return { name, unit, points: results.samples.map((each) => ({ x: each.seconds, y: valueOf(each) })) };
  };
  saveBenchResults(options, results, () =>
    lineCharts(`${pods} pods on ${results.nodes} nodes`, "s", [
      series("Running", "pods", ({ running }) => running),
      series("Rate", "pods a second", ({ podsPerSecond }) => podsPerSecond),
      series("Memory", "MB resident", (each) => each.rssMegabytes),
    ]),
  );
  const { violations } = results;
  printBenchResults(io, options, results, millionPodsReport(results));
  if (!isDataFormat(options.output)) io.out(violations.map((each) => `${each}\n`).join(""));
  return violations.length > 0 ? 1 : 0;
}

function bar(share: number): string {
  const full = Math.min(barWidth, Math.round(share * barWidth));
  return `[${"█".repeat(full)}${"·".repeat(barWidth - full)}]`;
}
