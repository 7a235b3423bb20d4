/** Compares object versions field by field, and finds the version and field manager that set each field. */
import { type FieldSet, hasChangedField, type KubeObject } from "#api/index.ts";
import type { ManagedFieldsEntry } from "#api/types/meta.v1.ts";

export interface ObjectVersion {
  readonly revision: string;
  readonly time: string;
  /** Absent if the object was deleted. */
  readonly object?: KubeObject;
}

export interface FieldChange {
  readonly path: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

export interface FieldBlame {
  readonly path: string;
  readonly value: string;
  readonly since: ObjectVersion;
  readonly by: string;
}

/** The server updates this metadata with every change. */
const hiddenFields = new Set(["metadata.managedFields", "metadata.resourceVersion", "metadata.generation"]);
/** Candidate keys for list elements. The first whose values are unique across the list is used. */
const identities = ["name", "type", "key", "containerPort", "port", "ip", "uid"];

/** Returns the values by path, in the order of the object. Example: `spec.containers[name=web].image`. */
export function fieldValuesByPath(object: KubeObject | undefined): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  if (object !== undefined) collect(object, "", fields);
  return fields;
}

function collect(value: unknown, path: string, fields: Map<string, string>): void {
  if (hiddenFields.has(path)) return;
  const isEmpty = typeof value !== "object" || value === null || Object.keys(value).length === 0;
  if (isEmpty) return void fields.set(path, textOf(value));
  if (!Array.isArray(value)) {
    for (const [name, each] of Object.entries(value as object)) collect(each, step(path, name), fields);
    return;
  }
  if (value.some((each) => typeof each !== "object" || each === null)) return void fields.set(path, textOf(value));
  const identity = identities.find((name) => new Set(value.map((each) => each[name] as unknown)).size === value.length);
  for (const [index, each] of value.entries()) {
    const of = identity === undefined || each[identity] === undefined ? index : `${identity}=${each[identity]}`;
    collect(each, `${path}[${of}]`, fields);
  }
}

function step(path: string, name: string): string {
  if (!/^[\w-]+$/.test(name)) return `${path}['${name}']`;
  return path === "" ? name : `${path}.${name}`;
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

export function fieldChangesBetween(
  before: KubeObject | undefined,
  after: KubeObject | undefined,
): readonly FieldChange[] {
  const old = fieldValuesByPath(before);
  const now = fieldValuesByPath(after);
  const paths = [...new Set([...old.keys(), ...now.keys()])];
  return paths
    .map((path) => ({ path, before: old.get(path), after: now.get(path) }))
    .filter((change) => change.before !== change.after);
}

/** Returns each field of the newest version, with the version that set its value. `versions` starts with the newest. */
export function blame(versions: readonly ObjectVersion[]): readonly FieldBlame[] {
  const [newest, ...older] = versions;
  if (newest?.object === undefined) return [];
  const blamed = new Map<string, FieldBlame>();
  const open = new Map(fieldValuesByPath(newest.object));
  let since = newest;
  for (const version of [...older, undefined]) {
    const then = fieldValuesByPath(version?.object);
    const by = changedFieldManagers(since, version);
    for (const [path, value] of open) {
      if (then.get(path) === value) continue;
      blamed.set(path, { path, value, since, by });
      open.delete(path);
    }
    if (version === undefined) break;
    since = version;
  }
  return [...fieldValuesByPath(newest.object).keys()].map((path) => blamed.get(path)!);
}

/**
 * Returns the managers of the fields that changed, such as `kubelet/status` for a subresource. A write that only
 * removed fields is detected by its new timestamp in `managedFields`. Returns `-` if the author is unknown.
 */
export function changedFieldManagers(version: ObjectVersion, previous: ObjectVersion | undefined): string {
  const entries = managedFieldsOf(version);
  const writers = entries.filter(
    ({ fieldsV1 }) => fieldsV1 && hasChangedField(fieldsV1 as FieldSet, previous?.object, version.object),
  );
  const before = new Set(managedFieldsOf(previous).map(lastWriteOf));
  const authors = writers.length > 0 ? writers : entries.filter((entry) => !before.has(lastWriteOf(entry)));
  return [...new Set(authors.map(nameOf))].join(", ") || "-";
}

const nameOf = ({ manager = "", subresource }: ManagedFieldsEntry): string =>
  subresource ? `${manager}/${subresource}` : manager;

const lastWriteOf = (entry: ManagedFieldsEntry): string => `${nameOf(entry)} ${entry.operation} ${entry.time}`;

function managedFieldsOf(version: ObjectVersion | undefined) {
  return version?.object?.metadata.managedFields ?? [];
}
