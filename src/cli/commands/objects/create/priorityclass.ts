import type { Draft } from "#api/index.ts";
import type { PriorityClass } from "#api/types/scheduling.v1.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createPriorityClassCommand = defineCommand("priorityclass <name>", "create a PriorityClass")
  .alias("pc")
  .optionWithDefault("--value <number>", "the priority; higher values are scheduled first", "0")
  .option("--global-default", "give this priority to pods that name no class")
  .option("--description <text>", "when to use the class")
  .choice("--preemption-policy <policy>", "PreemptLowerPriority (default) or Never", ["PreemptLowerPriority", "Never"])
  .with(createFlags)
  .examples("agent create priorityclass high --value 1000")
  .runs("non-destructive", async (io, name, options) => {
    const object: Draft<PriorityClass> = {
      apiVersion: "scheduling.k8s.io/v1",
      kind: "PriorityClass",
      metadata: { name },
      value: parseIntegerFlag("--value", options.value, { min: -(2 ** 31) }),
      globalDefault: options.globalDefault,
      description: options.description,
      preemptionPolicy: options.preemptionPolicy ?? "PreemptLowerPriority",
    };
    await createObject(io, options, { object });
  });
