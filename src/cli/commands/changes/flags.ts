/** The flags that `patchSelectedObjects` reads. */
import { defineFlags } from "../../program/syntax.ts";

export const mutationFlags = defineFlags()
  .option("-l, --selector <selector>", "select objects by label")
  .dryRuns()
  .connected();

/** The flags of commands that can also print the changed object. */
export const mutationOutputFlags = defineFlags()
  .with(mutationFlags)
  .option("--field-manager <name>", "name of the field manager")
  .outputs("json", "yaml", "name");
