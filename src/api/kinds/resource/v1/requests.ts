/** Defaulting and validation for the spec that ResourceClaims and ResourceClaimTemplates share. */
import { validateDns1123Label, validateDns1123Subdomain, validateQualifiedName } from "#api/meta/checks.ts";
import { toInvalidFieldErrors, validateOneOf, validateOptionalOneOf } from "#api/meta/checks.ts";
import { byteLength, checkLabelValue } from "#api/meta/names.ts";
import { invalidValue, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  DeviceClaim,
  DeviceConfiguration,
  DeviceConstraint,
  DeviceRequest,
  DeviceSelector,
  DeviceSubRequest,
  DeviceToleration,
  ExactDeviceRequest,
  ResourceClaimSpec,
} from "#api/types/resource.v1.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";
import { validateFullPropertyName, validateBoundedList, validateSet } from "./names.ts";

/** Maximum number of requests per claim, and of allocated devices. */
export const deviceRequestsMax = 32;
export const deviceConfigsMax = 32;
const constraintsMax = 32;
const alternativesMax = 8;
const selectorsMax = 32;
const expressionBytesMax = 10 * 1024;
const parametersBytesMax = 10 * 1024;

export const deviceTaintEffects = ["NoExecute", "NoSchedule", "None"];

export function setResourceClaimSpecDefaults(spec: ResourceClaimSpec | undefined): void {
  for (const { exactly, firstAvailable = [] } of spec?.devices?.requests ?? []) {
    for (const request of exactly ? [exactly, ...firstAvailable] : firstAvailable) {
      request.allocationMode ||= "ExactCount";
      if (request.allocationMode === "ExactCount") request.count ||= 1;
      for (const toleration of request.tolerations ?? []) toleration.operator ||= "Equal";
    }
  }
}

export function validateResourceClaimSpec({ devices = {} }: ResourceClaimSpec, path: string): FieldError[] {
  const { requests, constraints, config } = devices;
  const names = deviceRequestNames(devices);
  const where = `${path}.devices`;
  return [
    ...validateSet(requests, deviceRequestsMax, `${where}.requests`, {
      validate: validateRequest,
      keyOf: ({ name }) => name,
    }),
    ...validateBoundedList(constraints, constraintsMax, `${where}.constraints`, (each, at) =>
      validateConstraint(each, names, at),
    ),
    ...validateBoundedList(config, deviceConfigsMax, `${where}.config`, (each, at) => [
      ...validateRequestReferences(each.requests, names, `${at}.requests`),
      ...validateDeviceConfiguration(each, at),
    ]),
  ];
}

/** Returns the names of all requests, and `request/alternative` for alternatives. */
export function deviceRequestNames({ requests = [] }: DeviceClaim): ReadonlySet<string> {
  return new Set(
    requests.flatMap(({ name, firstAvailable = [] }) => [
      name,
      ...firstAvailable.map((each) => `${name}/${each.name}`),
    ]),
  );
}

export function validateRequestReferences(
  references: readonly string[] | undefined,
  names: ReadonlySet<string>,
  path: string,
): FieldError[] {
  const validate = (name: string, at: string) => validateRequestReference(name, names, at);
  return validateSet(references, deviceRequestsMax, path, { validate, keyOf: (name) => name });
}

export function validateRequestReference(name: string, names: ReadonlySet<string>, path: string): FieldError[] {
  const detail =
    "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";
  const parts = name.split("/");
  if (parts.length > 2) return [invalidValue(path, name, detail)];
  const errors = parts.flatMap((part) => validateDns1123Label(part, path));
  return names.has(name) ? errors : [...errors, invalidValue(path, name, detail)];
}

function validateRequest({ name = "", exactly, firstAvailable = [] }: DeviceRequest, path: string): FieldError[] {
  const errors = validateDns1123Label(name, `${path}.name`);
  const oneOf = "exactly one of `exactly` or `firstAvailable` is required";
  if (exactly && firstAvailable.length > 0) {
    return [...errors, invalidValue(path, null, `${oneOf}, but multiple fields are set`)];
  }
  if (exactly) return [...errors, ...validateExactRequest(exactly, `${path}.exactly`)];
  if (firstAvailable.length === 0) return [...errors, required(path, oneOf)];
  const validate = (each: DeviceSubRequest, at: string): FieldError[] => [
    ...validateDns1123Label(each.name ?? "", `${at}.name`),
    ...validateExactRequest(each, at),
  ];
  const keyOf = (each: DeviceSubRequest): string => each.name;
  return [...errors, ...validateSet(firstAvailable, alternativesMax, `${path}.firstAvailable`, { validate, keyOf })];
}

function validateExactRequest(request: ExactDeviceRequest, path: string): FieldError[] {
  const { deviceClassName, selectors, tolerations = [] } = request;
  const className = `${path}.deviceClassName`;
  return [
    ...(deviceClassName ? validateDns1123Subdomain(deviceClassName, className) : [required(className)]),
    ...validateSelectors(selectors, `${path}.selectors`),
    ...validateCount(request, path),
    ...tolerations.flatMap((each, index) => validateToleration(each, `${path}.tolerations[${index}]`)),
  ];
}

function validateCount({ allocationMode, count = 0 }: ExactDeviceRequest, path: string): FieldError[] {
  switch (allocationMode) {
    case "All":
      return count === 0
        ? []
        : [invalidValue(`${path}.count`, count, "must not be specified when allocationMode is 'All'")];
    case "ExactCount":
      return count > 0 ? [] : [invalidValue(`${path}.count`, count, "must be greater than zero")];
    default:
      return validateOneOf(`${path}.allocationMode`, allocationMode, ["All", "ExactCount"]);
  }
}

export function validateSelectors(selectors: readonly DeviceSelector[] | undefined, path: string): FieldError[] {
  return validateBoundedList(selectors, selectorsMax, path, ({ cel }, at) => {
    if (cel === undefined) return [required(`${at}.cel`)];
    const field = `${at}.cel.expression`;
    if (!cel.expression) return [required(field)];
    return byteLength(cel.expression) > expressionBytesMax ? [tooLong(field, expressionBytesMax)] : [];
  });
}

function validateToleration({ key, operator, value = "", effect }: DeviceToleration, path: string): FieldError[] {
  const errors = [
    ...(key ? validateQualifiedName(key, `${path}.key`) : []),
    ...validateOneOf(`${path}.operator`, operator, ["Equal", "Exists"]),
    ...validateOptionalOneOf(`${path}.effect`, effect || undefined, deviceTaintEffects),
  ];
  if (operator === "Equal") errors.push(...toInvalidFieldErrors(`${path}.value`, value, checkLabelValue(value)));
  if (operator === "Exists" && value !== "") {
    errors.push(invalidValue(`${path}.value`, value, "must be empty for operator `Exists`"));
  }
  return errors;
}

function validateConstraint(constraint: DeviceConstraint, names: ReadonlySet<string>, path: string): FieldError[] {
  const errors = validateRequestReferences(constraint.requests, names, `${path}.requests`);
  const fields = (["matchAttribute", "distinctAttribute"] as const).filter((field) => constraint[field] !== undefined);
  for (const field of fields) errors.push(...validateFullPropertyName(constraint[field]!, `${path}.${field}`));
  if (fields.length > 0) return errors;
  const detail = 'exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set';
  return [...errors, required(path, detail)];
}

/** Validates the parameters for the driver, which the API server does not interpret. */
export function validateDeviceConfiguration({ opaque }: DeviceConfiguration, path: string): FieldError[] {
  if (opaque === undefined) return [required(`${path}.opaque`)];
  return [
    ...validateDriverName(opaque.driver ?? "", `${path}.opaque.driver`),
    ...validateRawObject(opaque.parameters, `${path}.opaque.parameters`, parametersBytesMax),
  ];
}

export function validateRawObject(value: unknown, path: string, bytesMax: number): FieldError[] {
  if (value === undefined || value === null) return [required(path)];
  if (byteLength(JSON.stringify(value)) > bytesMax) return [tooLong(path, bytesMax)];
  if (typeof value === "object" && !Array.isArray(value)) return [];
  return [invalidValue(path, "<value omitted>", "must be a valid JSON object")];
}
