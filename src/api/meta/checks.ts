/** Validation of common kinds of values. Most functions turn the messages of a check in names.ts into FieldErrors. */
import { isIp, parseCidr } from "#lib/base/index.ts";
import {
  checkDns1123Label,
  checkDns1123Subdomain,
  checkHttpPath,
  checkPathSegment,
  checkPercent,
  checkPortName,
  checkPortNumber,
  checkQualifiedName,
} from "./names.ts";
import { invalidValue, notSupported, required } from "./status.ts";
import type { FieldError } from "./status.ts";
import { percentOf } from "./intstr.ts";
import type { IntOrString } from "./intstr.ts";
import { validateNonnegative } from "./validate-meta.ts";

/** Returns one error per message. */
export function toInvalidFieldErrors(path: string, value: unknown, messages: readonly string[]): FieldError[] {
  return messages.map((message) => invalidValue(path, value, message));
}

export function validateOneOf(path: string, value: string | undefined, supported: readonly string[]): FieldError[] {
  if (!value) return [required(path)];
  return supported.includes(value) ? [] : [notSupported(path, value, supported)];
}

/** As `validateOneOf`, but the field may be absent. An empty string is an error. */
export function validateOptionalOneOf(
  path: string,
  value: string | undefined,
  supported: readonly string[],
): FieldError[] {
  return value === undefined || supported.includes(value) ? [] : [notSupported(path, value, supported)];
}

export function validateDns1123Label(value: string, path: string): FieldError[] {
  return toInvalidFieldErrors(path, value, checkDns1123Label(value));
}

export function validateDns1123Subdomain(value: string, path: string): FieldError[] {
  return toInvalidFieldErrors(path, value, checkDns1123Subdomain(value));
}

export function validateQualifiedName(value: string, path: string): FieldError[] {
  return toInvalidFieldErrors(path, value, checkQualifiedName(value));
}

export function validateRequiredLabel(value: string | undefined, path: string): FieldError[] {
  return value ? validateDns1123Label(value, path) : [required(path)];
}

/** A valid value looks like `example.com/some-controller`. */
export function validateDomainPrefixedPath(value: string, path: string): FieldError[] {
  if (value === "") return [required(path)];
  const slash = value.indexOf("/");
  const domain = value.slice(0, Math.max(slash, 0));
  const rest = value.slice(slash + 1);
  if (domain === "" || rest === "") {
    return [invalidValue(path, value, 'must be a domain-prefixed path (such as "acme.io/foo")')];
  }
  return [...validateDns1123Subdomain(domain, path), ...toInvalidFieldErrors(path, rest, checkHttpPath(rest))];
}

/** Requires a name that is valid in URLs. */
export function validateRequiredSegment(value: string | undefined, path: string, missing = ""): FieldError[] {
  return value ? toInvalidFieldErrors(path, value, checkPathSegment(value)) : [required(path, missing)];
}

export function validateRequired(value: unknown, path: string): FieldError[] {
  return value === undefined || value === null || value === "" ? [required(path)] : [];
}

export function validateIp(value: string, path: string): FieldError[] {
  const detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
  return isIp(value) ? [] : [invalidValue(path, value, detail)];
}

export function validateCidr(value: string, path: string): FieldError[] {
  const detail = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
  return parseCidr(value) ? [] : [invalidValue(path, value, detail)];
}

export function validatePortNumber(value: number, path: string): FieldError[] {
  return toInvalidFieldErrors(path, value, checkPortNumber(value));
}

export function validatePortNumberOrName(value: IntOrString | undefined, path: string): FieldError[] {
  if (typeof value === "string") return toInvalidFieldErrors(path, value, checkPortName(value));
  return validatePortNumber(value ?? 0, path);
}

export function validateCountOrPercent(value: IntOrString, path: string): FieldError[] {
  if (typeof value === "string") return toInvalidFieldErrors(path, value, checkPercent(value));
  return validateNonnegative(value, path);
}

export function validateAtMost100Percent(value: IntOrString, path: string): FieldError[] {
  return (percentOf(value) ?? 0) > 100 ? [invalidValue(path, value, "must not be greater than 100%")] : [];
}

/** `fields` must not be negative. They may be absent. */
export function validateCounts<T extends object>(
  holder: T | undefined,
  fields: readonly (keyof T & string)[],
  path: string,
): FieldError[] {
  return fields.flatMap((field) => {
    const value = holder?.[field] as number | undefined;
    return value === undefined ? [] : validateNonnegative(value, `${path}.${field}`);
  });
}
