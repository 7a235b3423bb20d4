import { type Draft, parseLabelSelector } from "#api/index.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { parseIntOrString } from "#cli/arguments/whole-number.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { getKey } from "#lib/base/index.ts";

export const createPodDisruptionBudgetCommand = defineCommand(
  "poddisruptionbudget <name>",
  "create a PodDisruptionBudget",
)
  .alias("pdb")
  .option("--selector <selector>", "label selector of the pods")
  .option("--min-available <count>", "number or percentage of pods that must stay available")
  .option("--max-unavailable <count>", "number or percentage of pods that may be unavailable")
  .with(createFlags)
  .examples("agent create poddisruptionbudget web --selector app=web --min-available 1")
  .runs("non-destructive", async (io, name, options) => {
    const { selector, minAvailable, maxUnavailable } = options;
    if (!selector || !minAvailable === !maxUnavailable)
      throw new UsageError("specify --selector, and either --min-available or --max-unavailable");

    const object: Draft<PodDisruptionBudget> = {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata: { name },
      spec: {
        selector: labelSelectorOf(selector),
        ...(minAvailable && { minAvailable: parseIntOrString(minAvailable) }),
        ...(maxUnavailable && { maxUnavailable: parseIntOrString(maxUnavailable) }),
      },
      status: { currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 },
    };
    await createObject(io, options, { object });
  });

const setOperators = { in: "In", notin: "NotIn", exists: "Exists", "!": "DoesNotExist" };

function labelSelectorOf(text: string): LabelSelector {
  const selector: LabelSelector = {};
  for (const { key, operator: given, values } of parseLabelSelector(text)) {
    const operator = getKey(setOperators, given);
    if (given === "=" || given === "==") selector.matchLabels = { ...selector.matchLabels, [key]: values[0] ?? "" };
    else if (operator)
      (selector.matchExpressions ??= []).push({ key, operator, ...(values.length > 0 && { values: [...values] }) });
    else throw new UsageError(`--selector does not accept the operator ${given}; use =, in or notin`);
  }
  return selector;
}
