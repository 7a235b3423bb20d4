import { validateDns1123Subdomain, validateRequiredSegment } from "#api/meta/checks.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { TypedLocalObjectReference } from "#api/types/core.v1.ts";

/** Validates a reference to an object of any kind, as in Ingress backends and parameters of IngressClasses. */
export function validateTypedReference(reference: Partial<TypedLocalObjectReference>, path: string): FieldError[] {
  const { apiGroup, kind, name } = reference;
  return [
    ...(apiGroup === undefined ? [] : validateDns1123Subdomain(apiGroup, `${path}.apiGroup`)),
    ...validateRequiredSegment(kind, `${path}.kind`, "kind is required"),
    ...validateRequiredSegment(name, `${path}.name`, "name is required"),
  ];
}
