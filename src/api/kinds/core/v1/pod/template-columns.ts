/** Columns that describe the pod template of a workload. */
import { textColumn } from "#api/kinds/columns.ts";
import type { TableColumn } from "#api/kinds/resource-definition.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";

type TemplateOf<T> = (object: T) => PodTemplateSpec | undefined;

interface ColumnOptions {
  readonly wide?: boolean;
}

export function containersColumn<T>(templateOf: TemplateOf<T>, options: ColumnOptions = {}): TableColumn<T> {
  return textColumn(
    "Containers",
    "Containers of the template",
    (object) => listOf(templateOf(object), "name"),
    options,
  );
}

export function imagesColumn<T>(templateOf: TemplateOf<T>, options: ColumnOptions = {}): TableColumn<T> {
  return textColumn("Images", "Images of the template", (object) => listOf(templateOf(object), "image"), options);
}

function listOf(template: PodTemplateSpec | undefined, field: "name" | "image"): string {
  return (template?.spec?.containers ?? []).map((each) => each[field] ?? "").join(",");
}
