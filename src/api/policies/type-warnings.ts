/**
 * Type-checks the expressions of a policy against the kinds that it matches. Errors are only warnings in the status of
 * the policy, because a policy may match many kinds, including future ones.
 */
import { groupVersion, type KindName, type StructType } from "#api/index.ts";
import type { ExpressionWarning, ValidatingAdmissionPolicySpec } from "#api/types/admissionregistration.v1.ts";
import { celTypeOf, compileCel, dynType, type CelEnvironment } from "#api/cel/index.ts";
import { compileVariables } from "./composition.ts";
import { policyEnvironmentOf } from "./environment.ts";

export interface KindWithSchemaType {
  readonly kind: KindName;
  readonly type: StructType;
}

/** `params` is the type of the parameters, if known. */
export function typeCheckWarnings(
  { validations = [], variables, paramKind }: ValidatingAdmissionPolicySpec,
  kinds: readonly KindWithSchemaType[],
  params: StructType | undefined,
): ExpressionWarning[] {
  const known = paramKind && { params: params ? celTypeOf(params) : dynType };
  const environments = kinds.map(({ kind, type }) => ({
    kind,
    environment: policyEnvironmentOf(compileVariables(variables, { object: celTypeOf(type), ...known }).scope),
  }));
  return validations.flatMap(({ expression, messageExpression = "" }, index) => [
    ...warningOn(`spec.validations[${index}].expression`, expression, environments),
    ...(messageExpression === ""
      ? []
      : warningOn(`spec.validations[${index}].messageExpression`, messageExpression, environments)),
  ]);
}

function warningOn(
  fieldRef: string,
  expression: string,
  environments: readonly { readonly kind: KindName; readonly environment: CelEnvironment }[],
): ExpressionWarning[] {
  const issues = environments.flatMap(({ kind, environment }) => {
    const { program, text } = compileCel(expression, environment);
    return program ? [] : [`${kind.group === "" ? "/" : ""}${groupVersion(kind)}, Kind=${kind.kind}: ${text}\n`];
  });
  return issues.length > 0 ? [{ fieldRef, warning: issues.join("\n") }] : [];
}
