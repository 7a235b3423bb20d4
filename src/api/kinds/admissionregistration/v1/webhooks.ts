/** Defaulting and validation for validating and mutating webhooks. */
import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, numberColumn } from "../../columns.ts";
import { validateOptionalOneOf } from "#api/meta/checks.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { checkDns1035Label, checkDns1123Subdomain } from "#api/meta/names.ts";
import type { KubeObject } from "#api/meta/object.ts";
import { duplicate, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateWebhookClient } from "#api/meta/validate-webhook.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type { MutatingWebhook, ValidatingWebhook } from "#api/types/admissionregistration.v1.ts";
import {
  setAdmissionRuleDefaults,
  failurePolicies,
  matchPolicies,
  validateMatchConditions,
  validateAdmissionRules,
} from "./rules.ts";

const timeoutSecondsMax = 30;
/** The known AdmissionReview versions. The API server sends the first. */
const reviewVersions = ["v1", "v1beta1"];
/** Webhooks with side effects cannot be called in a dry run, so v1 does not allow them. */
const sideEffectClasses = ["None", "NoneOnDryRun"];

export function setWebhookDefaults(webhook: ValidatingWebhook | MutatingWebhook): void {
  webhook.failurePolicy ??= "Fail";
  webhook.matchPolicy ??= "Equivalent";
  webhook.namespaceSelector ??= {};
  webhook.objectSelector ??= {};
  webhook.timeoutSeconds ??= 10;
  if (webhook.clientConfig?.service) webhook.clientConfig.service.port ??= 443;
  setAdmissionRuleDefaults(webhook.rules);
}

export function validateWebhooks(webhooks: readonly (ValidatingWebhook | MutatingWebhook)[] | undefined): FieldError[] {
  const isNameRepeated = duplicateChecker((webhooks ?? []).map(({ name }) => name));
  return (webhooks ?? []).flatMap((webhook, index) => {
    const path = `webhooks[${index}]`;
    const isRepeated = Boolean(webhook.name) && isNameRepeated(index);
    return [
      ...validateWebhook(webhook, path),
      ...validateReviewVersions(webhook.admissionReviewVersions ?? [], `${path}.admissionReviewVersions`),
      ...(isRepeated ? [duplicate(`${path}.name`, webhook.name)] : []),
    ];
  });
}

function validateWebhook(webhook: Partial<ValidatingWebhook>, path: string): FieldError[] {
  const { name = "", sideEffects, timeoutSeconds: timeout, namespaceSelector, objectSelector } = webhook;
  const errors = [
    ...validateFullName(name, `${path}.name`),
    ...validateAdmissionRules(webhook.rules, `${path}.rules`),
    ...validateOptionalOneOf(`${path}.failurePolicy`, webhook.failurePolicy, failurePolicies),
    ...validateOptionalOneOf(`${path}.matchPolicy`, webhook.matchPolicy, matchPolicies),
  ];
  if (sideEffects === undefined) {
    errors.push(required(`${path}.sideEffects`, `must specify one of ${sideEffectClasses.join(", ")}`));
  } else if (!sideEffectClasses.includes(sideEffects)) {
    errors.push(notSupported(`${path}.sideEffects`, sideEffects, sideEffectClasses));
  }
  if (timeout !== undefined && (timeout < 1 || timeout > timeoutSecondsMax)) {
    const detail = `the timeout value must be between 1 and ${timeoutSecondsMax} seconds`;
    errors.push(invalidValue(`${path}.timeoutSeconds`, timeout, detail));
  }
  return [
    ...errors,
    ...validateLabelSelector(namespaceSelector, `${path}.namespaceSelector`, { checkValues: true }),
    ...validateLabelSelector(objectSelector, `${path}.objectSelector`, { checkValues: true }),
    ...validateWebhookClient(webhook.clientConfig, `${path}.clientConfig`),
    ...validateMatchConditions(webhook.matchConditions, `${path}.matchConditions`),
  ];
}

/** Requires a domain and at least one more label: `hook.example.com`. */
function validateFullName(name: string, path: string): FieldError[] {
  if (name === "") return [required(path)];
  const messages = checkDns1123Subdomain(name);
  if (messages.length > 0) return [invalidValue(path, name, messages.join(","))];
  if (name.split(".").length >= 3) return [];
  return [invalidValue(path, name, "should be a domain with at least three segments separated by dots")];
}

function validateReviewVersions(versions: readonly string[], path: string): FieldError[] {
  const known = reviewVersions.join(", ");
  if (versions.length === 0) return [required(path, `must specify one of ${known}`)];
  const isRepeated = duplicateChecker(versions);
  const errors = versions.flatMap((version, index) => {
    const field = `${path}[${index}]`;
    if (isRepeated(index)) return [invalidValue(field, version, "duplicate version")];
    return checkDns1035Label(version).map((message) => invalidValue(field, version, message));
  });
  if (!versions.some((version) => reviewVersions.includes(version))) {
    errors.push(invalidValue(path, versions, `must include at least one of ${known}`));
  }
  return errors;
}

interface WithWebhooks extends KubeObject {
  readonly webhooks?: readonly unknown[];
}

export const webhookColumns: readonly TableColumn<WithWebhooks>[] = [
  nameColumn,
  numberColumn("Webhooks", "Number of webhooks", ({ webhooks }) => webhooks?.length ?? 0),
  ageColumn,
];
