/** Rules that ConfigMaps and Secrets share: keys are file names, the size is limited, `immutable` forbids changes. */
import { isBase64 } from "#lib/base/index.ts";
import { checkConfigMapKey } from "#api/meta/names.ts";
import { forbiddenField, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";

/** Limit on the total size of all values, in bytes. */
export const dataSizeMax = 1024 * 1024;

export function validateDataKeys(data: Record<string, unknown> | undefined, path: string): FieldError[] {
  return Object.keys(data ?? {})
    .sort()
    .flatMap((key) => checkConfigMapKey(key).map((message) => invalidValue(`${path}[${key}]`, key, message)));
}

interface ConfigData {
  readonly immutable?: boolean;
  readonly data?: Record<string, string>;
  readonly binaryData?: Record<string, string>;
}

export function validateImmutableData(next: ConfigData, old: ConfigData): FieldError[] {
  if (old.immutable !== true) return [];
  const detail = "field is immutable when `immutable` is set";
  const errors: FieldError[] = [];
  if (next.immutable !== true) errors.push(forbiddenField("immutable", detail));
  if (!semanticallyEqual(next.data, old.data, "data")) errors.push(forbiddenField("data", detail));
  if (!semanticallyEqual(next.binaryData, old.binaryData, "binaryData")) {
    errors.push(forbiddenField("binaryData", detail));
  }
  return errors;
}

/** Returns the number of bytes that the text encodes, or undefined if it is not base64. Line breaks are allowed. */
function base64Length(text: string): number | undefined {
  const packed = /[\r\n]/.test(text) ? text.replace(/[\r\n]/g, "") : text;
  if (!isBase64(packed)) return undefined;
  return (packed.length / 4) * 3 - (packed.endsWith("==") ? 2 : packed.endsWith("=") ? 1 : 0);
}

export function validateBase64(data: Record<string, string> | undefined, path: string): FieldError[] {
  return Object.entries(data ?? {})
    .filter(([, value]) => base64Length(value) === undefined)
    .map(([key]) => invalidValue(`${path}[${key}]`, key, "illegal base64 data"));
}

export function base64Size(data: Record<string, string> | undefined): number {
  return Object.values(data ?? {}).reduce((sum, value) => sum + (base64Length(value) ?? 0), 0);
}
