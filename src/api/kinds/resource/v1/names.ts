/** Validation of driver, pool, device and attribute names, and of lists and sets. */
import { duplicateChecker } from "#lib/base/index.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";
import { validateDns1123Label, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { duplicate, invalidValue, required, tooLong, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";

const poolNameBytesMax = 253;
const identifierBytesMax = 32;
const identifierMessage =
  "a valid C identifier must start with alphabetic character or '_', followed by a string of alphanumeric characters or '_' " +
  "(e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is '[A-Za-z_][A-Za-z0-9_]*')";

/** A device is identified by the names of its driver, its pool and the device itself. */
export function validateDeviceId(
  of: { readonly driver?: string; readonly pool?: string; readonly device?: string },
  path: string,
): FieldError[] {
  return [
    ...validateDriverName(of.driver ?? "", `${path}.driver`),
    ...validatePoolName(of.pool ?? "", `${path}.pool`),
    ...validateDns1123Label(of.device ?? "", `${path}.device`),
  ];
}

/** Requires one or more DNS names, separated by slashes. */
export function validatePoolName(name: string, path: string): FieldError[] {
  if (name === "") return [required(path)];
  const errors = byteLength(name) > poolNameBytesMax ? [tooLong(path, poolNameBytesMax)] : [];
  return [...errors, ...name.split("/").flatMap((part) => validateDns1123Subdomain(part, path))];
}

/** Validates the name of an attribute or capacity, with or without a domain: `model`, `example.com/model`. */
export function validatePropertyName(name: string, path: string): FieldError[] {
  const [first = "", second] = name.split("/");
  if (second === undefined) return validateIdentifier(first, path);
  return [
    ...(first === "" ? [invalidValue(path, "", "the domain must not be empty")] : validateDriverName(first, path)),
    ...(second === "" ? [invalidValue(path, "", "the name must not be empty")] : validateIdentifier(second, path)),
  ];
}

export function validateFullPropertyName(name: string, path: string): FieldError[] {
  const errors = validatePropertyName(name, path);
  if (name.includes("/")) return errors;
  return [
    ...errors,
    invalidValue(path, name, "a fully qualified name must be a domain and a name separated by a slash"),
  ];
}

function validateIdentifier(name: string, path: string): FieldError[] {
  return [
    ...(byteLength(name) > identifierBytesMax ? [tooLong(path, identifierBytesMax)] : []),
    ...(/^[A-Za-z_][A-Za-z0-9_]*$/.test(name) ? [] : [invalidValue(path, name, identifierMessage)]),
  ];
}

type Validate<T> = (item: T, path: string) => FieldError[];

/** If the list is too long, its items are not validated. */
export function validateBoundedList<T>(
  list: readonly T[] | undefined,
  max: number,
  path: string,
  validate: Validate<T>,
): FieldError[] {
  if (list === undefined) return [];
  if (list.length > max) return [tooMany(path, list.length, max)];
  return list.flatMap((item, index) => validate(item, `${path}[${index}]`));
}

/** As `validateBoundedList`, and the keys of the items must be unique. */
export function validateSet<T>(
  list: readonly T[] | undefined,
  max: number,
  path: string,
  of: { readonly validate: Validate<T>; readonly keyOf: (item: T) => string },
): FieldError[] {
  const errors = validateBoundedList(list, max, path, of.validate);
  if (list === undefined || list.length > max) return errors;
  const keys = list.map(of.keyOf);
  const isRepeated = duplicateChecker(keys);
  return [...errors, ...keys.flatMap((key, index) => (isRepeated(index) ? [duplicate(`${path}[${index}]`, key)] : []))];
}
