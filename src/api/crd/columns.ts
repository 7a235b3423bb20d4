/** The columns of custom resources in `kubectl get`. */
import { formatAge, type KubeObject, nameColumn, parseJsonPath, parseTime, type TableColumn } from "#api/index.ts";
import type { CustomResourceColumnDefinition } from "#api/types/apiextensions.v1.ts";
import { isNumeric } from "#lib/base/index.ts";

const ageOnly: readonly CustomResourceColumnDefinition[] = [
  {
    name: "Age",
    type: "date",
    description: "Time since the object was created",
    jsonPath: ".metadata.creationTimestamp",
  },
];

export function printerColumnsOf(
  definitions: readonly CustomResourceColumnDefinition[] | undefined,
): readonly TableColumn<KubeObject>[] {
  const columns = definitions?.length ? definitions : ageOnly;
  return [nameColumn, ...columns.map(columnOf)];
}

function columnOf(definition: CustomResourceColumnDefinition): TableColumn<KubeObject> {
  const { name, type, format, description, priority = 0, jsonPath } = definition;
  const path = parseJsonPath(jsonPath);
  return {
    name,
    type: type as TableColumn<KubeObject>["type"],
    ...(format ? { format } : {}),
    description: description || `Custom resource definition column (in JSONPath format): ${jsonPath}`,
    priority,
    value: (object, nowMs) => {
      const [value] = path?.(object) ?? [];
      return value === undefined || value === null ? null : cellOf(type, value, nowMs);
    },
  };
}

function cellOf(type: string, value: unknown, nowMs: number): string | number | bigint | boolean | null {
  switch (type) {
    case "string":
      return typeof value === "string" ? value : JSON.stringify(value);
    case "integer":
      if (typeof value === "bigint") return value;
      return typeof value === "number" ? Math.trunc(value) : null;
    case "number":
      return isNumeric(value) ? Number(value) : null;
    case "boolean":
      return typeof value === "boolean" ? value : null;
    case "date":
      if (typeof value !== "string") return null;
      return parseTime(value) === undefined ? "<invalid>" : formatAge(value, nowMs);
    default:
      return null;
  }
}
