/** The flags that `patchSelectedObjects` reads. */
import { manifestFlags } from "../../arguments/manifests.ts";
import { resultOutputFlag } from "../../output/result-printer.ts";
import { defineFlags } from "../../program/syntax.ts";

export const mutationFlags = defineFlags()
  .option("-l, --selector <selector>", "select objects by label")
  .dryRuns()
  .kubectlConnected();

/** The flags of commands that can also print the changed object. */
export const mutationOutputFlags = defineFlags()
  .with(mutationFlags)
  .option("--field-manager <name>", "name of the field manager")
  .with(resultOutputFlag);

/** The flags of the subcommands of `agent set`. */
export const setFlags = defineFlags()
  .option("--all", "select all objects of the kind in the namespace")
  .with(manifestFlags)
  .with(mutationOutputFlags);
