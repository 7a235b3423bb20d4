import { canonicalJson, dumpYaml, type KubeList, type KubeObject } from "#api/index.ts";
import { parseJson } from "#lib/base/index.ts";

export type DataFormat = "json" | "yaml";

export function isDataFormat(format: string | undefined): format is DataFormat {
  return format === "json" || format === "yaml";
}

/** Formats any data as JSON or YAML, with a newline at the end. */
export function formatData(data: unknown, format: DataFormat): string {
  return format === "json" ? `${JSON.stringify(data, undefined, 4)}\n` : dumpYaml(data);
}

/** Returns a copy in kubectl's key order, on which scripts with `grep -A` rely. */
export const withSortedKeys = (data: unknown): unknown => parseJson(canonicalJson(data));

/** Returns the same text as Go's encoder, which sorts keys and escapes the characters that are special in HTML. */
export const formatGoJson = (data: unknown): string =>
  canonicalJson(data).replaceAll(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

export interface FormatObjectOptions {
  /** Defaults to false, because `managedFields` is long and rarely needed. */
  readonly showManagedFields?: boolean;
}

export const formatObject = (object: KubeObject, format: DataFormat, options: FormatObjectOptions = {}): string =>
  formatData(withSortedKeys(shown(object, options)), format);

/** Formats objects as a `List`, even if there are fewer than two. */
export function formatList(
  objects: readonly KubeObject[],
  format: DataFormat,
  options: FormatObjectOptions = {},
): string {
  return formatObject(toKubeList(objects), format, options);
}

export function toKubeList(objects: readonly KubeObject[]): KubeList {
  return { apiVersion: "v1", kind: "List", metadata: { resourceVersion: "" }, items: [...objects] };
}

function shown(object: KubeObject, { showManagedFields = false }: FormatObjectOptions): KubeObject {
  if (showManagedFields) return object;
  if (object.kind === "List")
    return { ...object, items: (object as KubeList).items.map((item) => shown(item, {})) } as KubeList;
  if (!object.metadata?.managedFields) return object;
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
