/** Validation of `spec.conversion` in a CustomResourceDefinition. */
import { duplicateChecker } from "#lib/base/index.ts";
import {
  checkDns1035Label,
  type FieldError,
  forbiddenField,
  invalidValue,
  notSupported,
  required,
  validateWebhookClient,
} from "#api/index.ts";
import type { CustomResourceConversion } from "#api/types/apiextensions.v1.ts";

/** The ConversionReview versions that this server can send. */
export const reviewVersions: readonly string[] = ["v1", "v1beta1"];

const strategies = ["None", "Webhook"];

export function validateConversion(conversion: CustomResourceConversion | undefined, path: string): FieldError[] {
  if (conversion === undefined) return [];
  const { strategy, webhook } = conversion;
  const errors: FieldError[] = [];
  if (!strategy) errors.push(required(`${path}.strategy`));
  else if (!strategies.includes(strategy)) errors.push(notSupported(`${path}.strategy`, strategy, strategies));
  const clientPath = `${path}.webhookClientConfig`;
  const versionsPath = `${path}.conversionReviewVersions`;
  if (strategy !== "Webhook") {
    const detail = "should not be set when strategy is not set to Webhook";
    if (webhook?.clientConfig) errors.push(forbiddenField(clientPath, detail));
    if (webhook?.conversionReviewVersions?.length) errors.push(forbiddenField(versionsPath, detail));
    return errors;
  }
  if (webhook?.clientConfig === undefined) {
    errors.push(required(clientPath, "required when strategy is set to Webhook"));
  } else {
    errors.push(...validateWebhookClient(webhook.clientConfig, clientPath));
  }
  return [...errors, ...validateReviewVersions(webhook?.conversionReviewVersions ?? [], versionsPath)];
}

function validateReviewVersions(versions: readonly string[], path: string): FieldError[] {
  if (versions.length === 0) return [required(path)];
  const isRepeated = duplicateChecker(versions);
  const errors = versions.flatMap((version, index) => {
    const field = `${path}[${index}]`;
    if (isRepeated(index)) return [invalidValue(field, version, "duplicate version")];
    return checkDns1035Label(version).map((message) => invalidValue(field, version, message));
  });
  if (!versions.some((version) => reviewVersions.includes(version))) {
    errors.push(invalidValue(path, versions, `must include at least one of ${reviewVersions.join(", ")}`));
  }
  return errors;
}
