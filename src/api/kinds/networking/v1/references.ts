import { validateDns1123Subdomain, validateRequiredSegment } from "#api/meta/checks.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { TypedLocalObjectReference } from "#api/types/core.v1.ts";

/** The rules for references to objects of any kind: Ingress backends and parameters of IngressClasses. */
export function validateTypedReference(reference: Partial<TypedLocalObjectReference>, path: string): FieldError[] {
  const { apiGroup, kind, name } = reference;
  return [
    ...(apiGroup === undefined ? [] : validateDns1123Subdomain(apiGroup, `${path}.apiGroup`)),
    ...validateRequiredSegment(kind, `${path}.kind`, "kind is required"),
    ...validateRequiredSegment(name, `${path}.name`, "name is required"),
  ];
}
