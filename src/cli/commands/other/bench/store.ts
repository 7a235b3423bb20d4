import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { storeBenchReport, runStoreBench } from "#lab/bench/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { benchFlags, printAndSaveResults, withCluster } from "./harness.ts";

const syntax = defineCommand("store", "measure durable writes per second, with one member")
  .with(benchFlags)
  .examples("agent bench store --dir /var/lib -o json");

type Options = OptionsOf<typeof syntax>;

export const benchStoreCommand = syntax.runs("non-destructive", benchStore);

async function benchStore(io: Io, options: Options): Promise<number> {
  const world = createSystemWorld({ level: "error" });
  const results = await withCluster(io, options, "writing", (directory) => runStoreBench(world, directory));
  printAndSaveResults(io, options, results, storeBenchReport);
  return 0;
}
