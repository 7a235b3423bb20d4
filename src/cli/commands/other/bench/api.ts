import type { ControlPlaneComposition } from "#app/index.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { apiBenchReport, runApiBench } from "#lab/bench/index.ts";
import {
  controlPlaneFlags,
  controlPlaneOptionsOf,
  parseCountFlag,
  printAndSaveResults,
  withCluster,
} from "./harness.ts";

const syntax = defineCommand("api", "measure API requests per second, in process")
  .with(controlPlaneFlags)
  .option("--objects <number>", "number of existing pods (default: 10000)")
  .option("--concurrency <number>", "number of concurrent requests (default: 32)")
  .option("--seconds <number>", "duration for each kind of request (default: 3)")
  .examples("agent bench api --no-batches");

type Options = OptionsOf<typeof syntax>;

export const benchApiCommand = (composition: ControlPlaneComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => benchApi(io, composition, ...input));

async function benchApi(io: Io, composition: ControlPlaneComposition, options: Options): Promise<number> {
  const results = await withCluster(io, options, "starting", (directory, { update }) =>
    runApiBench({
      ...controlPlaneOptionsOf(options, directory),
      composition,
      objects: parseCountFlag("--objects", options.objects, 10_000),
      concurrency: parseCountFlag("--concurrency", options.concurrency, 32),
      secondsEach: parseCountFlag("--seconds", options.seconds, 3),
      onProgress: update,
    }),
  );
  printAndSaveResults(io, options, results, apiBenchReport);
  return 0;
}
