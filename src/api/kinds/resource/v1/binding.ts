/** Validation of binding conditions: a driver sets them on a claim, and a pod is bound only after that. */
import { duplicateChecker } from "#lib/base/index.ts";
import { validateQualifiedName } from "#api/meta/checks.ts";
import { duplicate, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateBoundedList } from "./names.ts";

const conditionsMax = 4;

export function validateBindingConditions(
  of: { readonly bindingConditions?: readonly string[]; readonly bindingFailureConditions?: readonly string[] },
  path: string,
): FieldError[] {
  const { bindingConditions: success = [], bindingFailureConditions: failure = [] } = of;
  const successPath = `${path}.bindingConditions`;
  const failurePath = `${path}.bindingFailureConditions`;
  const repeated = (list: readonly string[], where: string) => {
    const isRepeated = duplicateChecker(list);
    return list.flatMap((each, index) => (isRepeated(index) ? [duplicate(`${where}[${index}]`, each)] : []));
  };
  const errors = [
    ...validateBoundedList(success, conditionsMax, successPath, validateQualifiedName),
    ...validateBoundedList(failure, conditionsMax, failurePath, validateQualifiedName),
    ...repeated(success, successPath),
    ...repeated(failure, failurePath),
  ];
  const successes = new Set(success);
  for (const [index, each] of failure.entries()) {
    const detail = "bindingFailureConditions must not overlap with bindingConditions";
    if (successes.has(each)) errors.push(invalidValue(`${failurePath}[${index}]`, each, detail));
  }
  if (success.length === 0 && failure.length > 0) {
    errors.push(invalidValue(successPath, success, "bindingConditions are required to use bindingFailureConditions"));
  }
  if (failure.length === 0 && success.length > 0) {
    errors.push(invalidValue(failurePath, failure, "bindingFailureConditions are required to use bindingConditions"));
  }
  return errors;
}
