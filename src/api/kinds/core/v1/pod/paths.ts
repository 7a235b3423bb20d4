/** Validation of volume paths and file modes. */
import { validateRequired } from "#api/meta/checks.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { KeyToPath } from "#api/types/core.v1.ts";

/** The path must be relative and must not contain "..". */
export function validateLocalDescendingPath(path: string, field: string): FieldError[] {
  const errors: FieldError[] = [];
  if (path.startsWith("/")) errors.push(invalidValue(field, path, "must be a relative path"));
  return [...errors, ...validateNoBacksteps(path, field)];
}

/** Names that begin with ".." are reserved for the kubelet, which updates volumes atomically. */
export function validateLocalNonReservedPath(path: string, field: string): FieldError[] {
  const errors = validateLocalDescendingPath(path, field);
  if (path.startsWith("..") && !path.startsWith("../")) {
    errors.push(invalidValue(field, path, "must not start with '..'"));
  }
  return errors;
}

export function validateNoBacksteps(path: string, field: string): FieldError[] {
  return path.split("/").includes("..") ? [invalidValue(field, path, "must not contain '..'")] : [];
}

export function validateFileMode(mode: number | undefined, field: string): FieldError[] {
  if (mode === undefined || (mode >= 0 && mode <= 0o777)) return [];
  return [invalidValue(field, mode, "must be a number between 0 and 0777 (octal), both inclusive")];
}

export function validateKeyToPaths(items: readonly KeyToPath[] | undefined, path: string): FieldError[] {
  return (items ?? []).flatMap((item, index) => validateKeyToPath(item, `${path}[${index}]`));
}

function validateKeyToPath(item: KeyToPath, path: string): FieldError[] {
  return [
    ...validateRequired(item.key, `${path}.key`),
    ...validateRequired(item.path, `${path}.path`),
    ...validateLocalNonReservedPath(item.path ?? "", `${path}.path`),
    ...validateFileMode(item.mode, `${path}.mode`),
  ];
}
