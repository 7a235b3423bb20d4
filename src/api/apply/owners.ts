/** Reads and writes managedFields: which manager owns which fields, since when, and in which API version. */
import { equalJson } from "#lib/base/index.ts";
import type { ManagedFieldsEntry } from "../types/meta.v1.ts";
import { type FieldSet, isEmptyFieldSet, emptyFieldSet, readFieldSet, unionOfAll } from "./field-set.ts";
import { fieldSetJson } from "./field-set-json.ts";

/** A field manager together with the operation, API version and subresource it used. */
export interface ManagerIdentity {
  readonly manager: string;
  readonly operation: "Apply" | "Update";
  readonly apiVersion: string;
  /** Empty for the main resource. */
  readonly subresource: string;
}

export interface FieldOwner extends ManagerIdentity {
  readonly fields: FieldSet;
  /** RFC 3339, in whole seconds. */
  readonly time: string | undefined;
}

/** Keyed by `managerIdOf`. */
export type FieldOwnerMap = ReadonlyMap<string, FieldOwner>;

export const noFieldOwners: FieldOwnerMap = new Map();

/** An applier has one identity across API versions. An updater has a separate identity per version. */
export function managerIdOf({ manager, operation, apiVersion, subresource }: ManagerIdentity): string {
  return JSON.stringify([manager, operation, operation === "Apply" ? "" : apiVersion, subresource]);
}

/** Reads the owners of a stored object, whose field sets are normalized. */
export const fieldOwnersOf = (entries: readonly ManagedFieldsEntry[] | undefined): FieldOwnerMap =>
  new Map(
    entries?.map((entry) => {
      const owner = ownerOf(entry, (entry.fieldsV1 ?? emptyFieldSet) as FieldSet);
      return [managerIdOf(owner), owner];
    }),
  );

const ownerOf = (entry: ManagedFieldsEntry, fields: FieldSet): FieldOwner => ({
  manager: entry.manager ?? "",
  operation: entry.operation as FieldOwner["operation"],
  apiVersion: entry.apiVersion ?? "",
  subresource: entry.subresource ?? "",
  time: entry.time,
  fields,
});

/** Reads the owners from entries that a client or an admission plugin wrote. Throws TypeError if they are invalid. */
export function parseFieldOwners(entries: readonly ManagedFieldsEntry[]): FieldOwnerMap {
  const owners = new Map<string, FieldOwner>();
  for (const [index, entry] of entries.entries()) {
    const { operation, apiVersion, fieldsType } = entry;
    if (operation !== "Apply" && operation !== "Update") throw new TypeError("operation must be `Apply` or `Update`");
    if (!apiVersion) throw new TypeError("apiVersion must not be empty");
    if (!fieldsType) throw new TypeError(`missing fieldsType in managed fields entry ${index}`);
    if (fieldsType !== "FieldsV1") {
      throw new TypeError(`invalid fieldsType ${JSON.stringify(fieldsType)} in managed fields entry ${index}`);
    }
    const owner = ownerOf(entry, readFieldSet(entry.fieldsV1 ?? {}));
    owners.set(managerIdOf(owner), owner);
  }
  return owners;
}

/**
 * Returns the owners before an update. An update may edit managedFields: `given` replaces the stored entries, and `[]`
 * or `[{}]` removes all. An update without managedFields, or with invalid ones, keeps the stored entries.
 */
export function ownersBeforeUpdate(
  stored: readonly ManagedFieldsEntry[] | undefined,
  given: readonly ManagedFieldsEntry[] | undefined,
): FieldOwnerMap {
  if (given === undefined || equalJson(given, stored)) return fieldOwnersOf(stored);
  if (given.length === 0 || (given.length === 1 && isEmptyFieldSet(given[0] as FieldSet))) return noFieldOwners;
  try {
    return parseFieldOwners(given);
  } catch (error) {
    if (error instanceof TypeError || error instanceof SyntaxError) return fieldOwnersOf(stored);
    throw error;
  }
}

/** Returns undefined if there are no owners. Entries are sorted with appliers first, then by time. */
export function managedFieldsOf(owners: FieldOwnerMap): ManagedFieldsEntry[] | undefined {
  if (owners.size === 0) return undefined;
  return [...owners.values()]
    .sort(compareOwners)
    .map(({ manager, operation, apiVersion, time, fields, subresource }) => ({
      manager,
      operation,
      apiVersion,
      ...(time === undefined ? {} : { time }),
      fieldsType: "FieldsV1",
      fieldsV1: fields,
      ...(subresource === "" ? {} : { subresource }),
    }));
}

/**
 * Serializes the result of `managedFieldsOf`. Faster than JSON.stringify because it reuses the cached JSON of shared
 * field sets.
 */
export function managedFieldsText(entries: readonly ManagedFieldsEntry[]): string {
  const texts = entries.map(({ fieldsV1 = emptyFieldSet, ...entry }) => {
    const fields = fieldSetJson(fieldsV1 as FieldSet);
    return `${JSON.stringify(entry).slice(0, -1)},"fieldsV1":${fields}}`;
  });
  return `[${texts.join(",")}]`;
}

const orderedBy = ["operation", "time", "manager", "apiVersion", "subresource"] as const;

function compareOwners(a: FieldOwner, b: FieldOwner): number {
  for (const each of orderedBy) {
    const left = a[each] ?? "";
    const right = b[each] ?? "";
    if (left !== right) return left < right ? -1 : 1;
  }
  return 0;
}

const updatersMax = 10;
const ancientManager = "ancient-changes";

/** Limits the size of objects with many writers: the oldest updaters of each version are merged into one entry. */
export function capUpdateManagers(owners: FieldOwnerMap): FieldOwnerMap {
  const updaters = [...owners.values()].filter(({ operation }) => operation === "Update");
  if (updaters.length <= updatersMax) return owners;
  updaters.sort((a, b) => {
    const left = a.time ?? "";
    const right = b.time ?? "";
    if (left !== right) return left < right ? -1 : 1;
    return managerIdOf(a) < managerIdOf(b) ? -1 : 1;
  });
  const capped = new Map(owners);
  /** The oldest updaters of each API version, which are merged into one entry. */
  const oldest = new Map<string, FieldOwner[]>();
  let count = updaters.length;
  for (const updater of updaters) {
    if (count <= updatersMax) break;
    const group = oldest.get(updater.apiVersion);
    if (group === undefined) {
      oldest.set(updater.apiVersion, [updater]);
      continue;
    }
    group.push(updater);
    count--;
  }
  for (const [apiVersion, [first, ...others]] of oldest) {
    if (others.length === 0) continue;
    const bucket: ManagerIdentity = { manager: ancientManager, operation: "Update", apiVersion, subresource: "" };
    const id = managerIdOf(bucket);
    const merged = [...others, capped.get(id) ?? first!];
    for (const each of merged) capped.delete(managerIdOf(each));
    capped.set(id, { ...bucket, time: others.at(-1)!.time, fields: unionOfAll(merged.map(({ fields }) => fields)) });
  }
  return capped;
}
