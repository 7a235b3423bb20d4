import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { validateQualifiedName } from "#api/meta/checks.ts";
import { duplicate, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { defineResource, statusOnlyStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type {
  AuditAnnotation,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicySpec,
  Validation,
} from "#api/types/admissionregistration.v1.ts";
import { setAdmissionPolicyDefaults, formatParamKind, validatePolicy } from "./policies.ts";

const auditAnnotationsMax = 20;
const valueExpressionLengthMax = 5 * 1024;

export const validatingAdmissionPolicies = defineResource<ValidatingAdmissionPolicy>({
  group: "admissionregistration.k8s.io",
  version: "v1",
  kind: "ValidatingAdmissionPolicy",
  plural: "validatingadmissionpolicies",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  subresources: [statusSubresource("ValidatingAdmissionPolicy")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) setAdmissionPolicyDefaults(spec);
  },
  ...statusOnlyStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ metadata, spec }) => validateSpec(metadata.name ?? "", spec ?? {}, "spec"),
  validateStatusUpdate: ({ status }) => [
    ...(status?.typeChecking?.expressionWarnings ?? []).flatMap(({ fieldRef, warning }, index) => {
      const path = `status.typeChecking.expressionWarnings[${index}]`;
      return [...(warning ? [] : [required(`${path}.warning`)]), ...(fieldRef ? [] : [required(`${path}.fieldRef`)])];
    }),
    ...validateConditions(status?.conditions, "status.conditions"),
  ],
  columns: [
    nameColumn,
    numberColumn("Validations", "Number of validations", ({ spec }) => spec?.validations?.length ?? 0),
    textColumn("ParamKind", "Kind of the parameters", ({ spec }) => formatParamKind(spec?.paramKind)),
    ageColumn,
  ],
});

function validateSpec(name: string, spec: ValidatingAdmissionPolicySpec, path: string): FieldError[] {
  const { validations = [], auditAnnotations = [] } = spec;
  const errors = validatePolicy(spec, path);
  if (validations.length === 0 && auditAnnotations.length === 0) {
    const detail = "validations or auditAnnotations must contain at least one item";
    return [...errors, required(`${path}.validations`, detail), required(`${path}.auditAnnotations`, detail)];
  }
  if (auditAnnotations.length > auditAnnotationsMax) {
    const detail = `must not have more than ${auditAnnotationsMax} auditAnnotations`;
    errors.push(invalidValue(`${path}.auditAnnotations`, auditAnnotations, detail));
  }
  const isRepeated = duplicateChecker(auditAnnotations.map(({ key }) => key));
  return [
    ...errors,
    ...validations.flatMap((each, index) => validateValidation(each, `${path}.validations[${index}]`)),
    ...auditAnnotations.flatMap((each, index) => [
      ...validateAnnotation(name, each, `${path}.auditAnnotations[${index}]`),
      ...(isRepeated(index) ? [duplicate(`${path}.auditAnnotations[${index}].key`, each.key)] : []),
    ]),
  ];
}

const reasons = ["Forbidden", "Invalid", "RequestEntityTooLarge"];

function validateValidation(
  { expression = "", message = "", messageExpression = "", reason }: Partial<Validation>,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (expression.trim() === "") errors.push(required(`${path}.expression`, "expression is not specified"));
  if (messageExpression !== "" && messageExpression.trim() === "") {
    errors.push(invalidValue(`${path}.messageExpression`, messageExpression, "must be non-empty if specified"));
  }
  if (message !== "" && message.trim() === "") {
    errors.push(invalidValue(`${path}.message`, message, "message must be non-empty if specified"));
  } else if (/[\n\r]/.test(message.trim())) {
    errors.push(invalidValue(`${path}.message`, message, "message must not contain line breaks"));
  }
  if (reason !== undefined && !reasons.includes(reason)) errors.push(notSupported(`${path}.reason`, reason, reasons));
  return errors;
}

function validateAnnotation(
  policy: string,
  { key = "", valueExpression = "" }: Partial<AuditAnnotation>,
  path: string,
): FieldError[] {
  const errors =
    policy === ""
      ? [invalidValue(`${path}.key`, key, "requires metadata.name be non-empty")]
      : validateQualifiedName(`${policy}/${key}`, `${path}.key`);
  const expression = valueExpression.trim();
  if (expression === "") errors.push(required(`${path}.valueExpression`, "valueExpression is not specified"));
  else if (expression.length > valueExpressionLengthMax) {
    const detail = `must not exceed ${valueExpressionLengthMax} bytes in length`;
    errors.push(required(`${path}.valueExpression`, detail));
  }
  return errors;
}
