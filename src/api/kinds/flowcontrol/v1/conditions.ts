import { duplicateChecker } from "#lib/base/index.ts";
import { duplicate, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";

/** Validates the conditions of FlowSchemas and PriorityLevelConfigurations: types are required and unique. */
export function validateFlowConditions(
  conditions: readonly { readonly type?: string }[] | undefined,
  path = "status.conditions",
): FieldError[] {
  const types = (conditions ?? []).map(({ type = "" }) => type);
  const isRepeated = duplicateChecker(types);
  return types.flatMap((type, index) => [
    ...(isRepeated(index) ? [duplicate(`${path}[${index}].type`, type)] : []),
    ...(type === "" ? [required(`${path}[${index}].type`, "must not be empty")] : []),
  ]);
}
