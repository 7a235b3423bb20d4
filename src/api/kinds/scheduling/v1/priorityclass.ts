import type { Draft } from "#api/meta/object.ts";
import { lookupTable } from "#lib/base/index.ts";
import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { validateOneOf } from "#api/meta/checks.ts";
import { forbiddenField } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { PriorityClass } from "#api/types/scheduling.v1.ts";

export const systemPriorities = lookupTable<number>({
  "system-node-critical": 2_000_001_000,
  "system-cluster-critical": 2_000_000_000,
});

const systemPrefix = "system-";
const userPriorityMax = 1_000_000_000;

export const priorityClasses = defineResource<PriorityClass>({
  group: "scheduling.k8s.io",
  version: "v1",
  kind: "PriorityClass",
  plural: "priorityclasses",
  shortNames: ["pc"],
  namespaced: false,
  hasGeneration: true,
  defaults: (priorityClass) => {
    priorityClass.preemptionPolicy ??= "PreemptLowerPriority";
  },
  validate: (priorityClass) => [
    ...validateValue(priorityClass),
    ...validateOneOf("preemptionPolicy", priorityClass.preemptionPolicy, ["PreemptLowerPriority", "Never"]),
  ],
  validateUpdate: (next, old) => [
    ...((next.value ?? 0) === (old.value ?? 0) ? [] : [forbiddenField("value", "may not be changed in an update.")]),
    ...validateImmutable(next.preemptionPolicy, old.preemptionPolicy, "preemptionPolicy"),
  ],
  columns: [
    nameColumn,
    numberColumn("Value", "Priority of the pods", ({ value }) => value ?? 0),
    {
      name: "Global-Default",
      type: "boolean",
      description: "Whether the class is the default for pods without class",
      priority: 0,
      value: ({ globalDefault }) => globalDefault ?? false,
    },
    ageColumn,
    textColumn(
      "PreemptionPolicy",
      "Whether the pods can preempt others",
      ({ preemptionPolicy }) => preemptionPolicy ?? "",
    ),
  ],
});

function validateValue({ metadata, value = 0, globalDefault = false }: Draft<PriorityClass>): FieldError[] {
  const name = metadata.name ?? "";
  if (!name.startsWith(systemPrefix)) {
    if (value <= userPriorityMax) return [];
    return [forbiddenField("value", `maximum allowed value of a user defined priority is ${userPriorityMax}`)];
  }
  const known = systemPriorities[name];
  const problem =
    known === undefined
      ? `${name} is not a known system priority class`
      : value !== known
        ? `value of ${name} priority class must be ${known}`
        : globalDefault
          ? `globalDefault of ${name} priority class must be false`
          : undefined;
  if (problem === undefined) return [];
  const detail = `priority class names with '${systemPrefix}' prefix are reserved for system use only. error: ${problem}`;
  return [forbiddenField("metadata.name", detail)];
}
