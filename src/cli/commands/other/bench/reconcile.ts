import type { ControlPlaneComposition } from "#app/index.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { reconcileBenchReport, runReconcileBench } from "#lab/bench/index.ts";
import {
  controlPlaneFlags,
  controlPlaneOptionsOf,
  parseCountFlag,
  printAndSaveResults,
  podFailuresOf,
  withCluster,
  workloadFlags,
} from "./harness.ts";

const syntax = defineCommand(
  "reconcile",
  "measure how long the cluster takes to apply a change",
  "Measure controller latency on simulated nodes: 1, 100 and 1000 Deployments changing at once, a large " +
    "Deployment, rollouts, a lost node, a leader change, and the API calls of an idle cluster.",
)
  .with(controlPlaneFlags)
  .option("--nodes <number>", "simulated nodes (default: 100)")
  .option("--deployments <numbers>", "numbers of Deployments that change at once (default: 1,100,1000)")
  .option("--replicas <number>", "replicas of the large Deployment (default: 10000)")
  .option("--idle-seconds <number>", "how long to observe the idle cluster (default: 60)")
  .with(workloadFlags)
  .examples("agent bench reconcile", "agent bench reconcile --deployments 10 --replicas 500 -o json");

type Options = OptionsOf<typeof syntax>;

export const benchReconcileCommand = (composition: ControlPlaneComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => benchReconcile(io, composition, ...input));

async function benchReconcile(io: Io, composition: ControlPlaneComposition, options: Options): Promise<number> {
  const deployments = (options.deployments ?? "1,100,1000")
    .split(",")
    .map((each) => parseCountFlag("--deployments", each, 0));
  const results = await withCluster(io, options, "registering nodes", (directory, { update }) =>
    runReconcileBench({
      ...controlPlaneOptionsOf(options, directory),
      composition,
      deployments,
      nodes: parseCountFlag("--nodes", options.nodes, 100),
      replicas: parseCountFlag("--replicas", options.replicas, 10_000),
      idleSeconds: parseCountFlag("--idle-seconds", options.idleSeconds, 60),
      services: options.services ?? false,
      podFailures: podFailuresOf(options),
      onProgress: update,
    }),
  );
  printAndSaveResults(io, options, results, reconcileBenchReport);
  return 0;
}
