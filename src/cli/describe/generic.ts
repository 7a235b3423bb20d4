import type { KubeObject } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";
import type { Describer } from "./describer.ts";
import {
  type DescribeLine,
  type DescribeValue,
  fieldNameToTitle,
  fieldsBlock,
  keyValueLines,
  textValue,
} from "./text.ts";

/** Shows the fields of the object that `metadataLines` does not. */
export const describeGeneric: Describer<KubeObject> = (object) => {
  const { apiVersion, kind, metadata, ...rest } = object as KubeObject & Record<string, unknown>;
  const { generation, resourceVersion, uid } = metadata;
  return [
    ["API Version", apiVersion],
    ...genericLines({ kind, metadata: { generation, resourceVersion, UID: uid }, ...rest }),
  ];
};

/** The keys of these maps are the user's data, and keep their spelling. */
const mapFields = /^(labels|annotations|matchLabels|nodeSelector|parameters|volumeAttributes|limits|requests)$/;

export function genericLines(fields: object): readonly DescribeLine[] {
  return Object.entries(fields).map(([key, value]): DescribeLine => [
    fieldNameToTitle(key),
    mapFields.test(key) && isStringMap(value) ? keyValueLines(value) : genericValue(value),
  ]);
}

const isStringMap = (value: unknown): value is Record<string, string> =>
  isJsonObject(value) && Object.values(value).every((each) => typeof each === "string");

function genericValue(value: unknown): DescribeValue | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value !== "object") return textValue(String(value));
  // An empty object can have a meaning, as in `podSelector: {}`.
  if (!Array.isArray(value)) return Object.keys(value).length === 0 ? "{}" : fieldsBlock(...genericLines(value));
  if (value.every((item) => typeof item !== "object")) return value.map(String);
  return fieldsBlock(...value.map((item, index): DescribeLine => [String(index + 1), genericValue(item)]));
}
