import { dumpYaml, type KubeList, type KubeObject } from "#api/index.ts";

export type OutputFormat = "table" | "wide" | "json" | "yaml" | "name";
export type DataFormat = "json" | "yaml";

export function isDataFormat(format: string | undefined): format is DataFormat {
  return format === "json" || format === "yaml";
}

/** Formats any data as JSON or YAML, with a newline at the end. */
export function formatData(data: unknown, format: DataFormat): string {
  return format === "json" ? `${JSON.stringify(data, undefined, 4)}\n` : dumpYaml(data);
}

export interface FormatObjectOptions {
  /** Defaults to false, because `managedFields` is long and rarely needed. */
  readonly showManagedFields?: boolean;
}

export const formatObject = (object: KubeObject, format: DataFormat, options: FormatObjectOptions = {}): string =>
  formatData(shown(object, options), format);

/** Formats objects as a `List`, even if there are fewer than two. */
export function formatList(
  objects: readonly KubeObject[],
  format: DataFormat,
  options: FormatObjectOptions = {},
): string {
  return formatData(toKubeList(objects.map((object) => shown(object, options))), format);
}

export function toKubeList(objects: readonly KubeObject[]): KubeList {
  return { apiVersion: "v1", kind: "List", metadata: { resourceVersion: "" }, items: [...objects] };
}

function shown(object: KubeObject, { showManagedFields = false }: FormatObjectOptions): KubeObject {
  if (showManagedFields || !object.metadata?.managedFields) return object;
  const { managedFields: _, ...metadata } = object.metadata;
  return { ...object, metadata };
}

/** Returns a name such as `pod/x` or `deployment.apps/web`. */
export function kindAndNameOf(object: KubeObject): string {
  const [group] = object.apiVersion?.includes("/") ? object.apiVersion.split("/") : [""];
  return `${(object.kind ?? "").toLowerCase()}${group ? `.${group}` : ""}/${object.metadata.name ?? ""}`;
}

export type DryRun = "none" | "client" | "server";

/** Returns the note that kubectl appends to the result of a dry run. */
export function dryRunNote(dryRun: DryRun = "none"): string {
  return { none: "", client: " (dry run)", server: " (server dry run)" }[dryRun];
}
