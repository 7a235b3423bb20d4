/** Flattens an object of any kind into a list of fields. */
import type { KubeObject } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

export type FieldValue = readonly [path: string, text: string];

const textLengthMax = 300;

/**
 * Returns pairs such as `["spec.ports[0].port", "80"]`. Omits the type, metadata and conditions, which every page shows
 * elsewhere.
 */
export function flattenObjectFields(
  { apiVersion: _version, kind: _kind, metadata: _metadata, ...rest }: KubeObject,
  count: number,
): readonly FieldValue[] {
  return [...leaves(rest, "").take(count)];
}

function* leaves(value: unknown, path: string): Generator<FieldValue, undefined> {
  if (path === "status.conditions" || value === null) return;
  if (isJsonObject(value)) {
    for (const [key, item] of Object.entries(value)) yield* leaves(item, path === "" ? key : `${path}.${key}`);
  } else if (Array.isArray(value) && value.some((item) => typeof item === "object")) {
    for (const [index, item] of value.entries()) yield* leaves(item, `${path}[${index}]`);
  } else {
    const text = [value]
      .flat()
      .map((item) => (item === "" ? '""' : item))
      .join(", ");
    yield [path, text.length > textLengthMax ? `${text.slice(0, textLengthMax)}…` : text];
  }
}
