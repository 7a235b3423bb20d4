/** Validation that StorageClasses and VolumeAttributesClasses share: the driver and its parameters. */
import { validateQualifiedName } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { invalidValue, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";

const parametersMax = 512;
const parametersSizeMax = 256 * 1024;

export function validateProvisioner(name: string | undefined, path: string): FieldError[] {
  return name ? validateQualifiedName(name.toLowerCase(), path) : [required(path)];
}

export function validateParameters(
  parameters: Readonly<Record<string, string>> | undefined,
  path: string,
): FieldError[] {
  const entries = Object.entries(parameters ?? {});
  if (entries.length > parametersMax) return [tooLong(path, parametersMax)];
  const errors = entries
    .filter(([key]) => key === "")
    .map(([key]) => invalidValue(path, key, "field can not be empty."));
  if (stringMapBytes(parameters) > parametersSizeMax) errors.push(tooLong(path, parametersSizeMax));
  return errors;
}

/** Returns the size of all keys and values, in bytes. */
export function stringMapBytes(map: Readonly<Record<string, string>> | undefined): number {
  return Object.entries(map ?? {}).reduce((sum, [key, value]) => sum + byteLength(key) + byteLength(value), 0);
}
