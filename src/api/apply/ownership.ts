/**
 * Computes field ownership after a write. An update takes ownership of the fields it changes. An apply owns the fields
 * in its configuration and releases those it no longer contains. An apply that changes another manager's fields is a
 * conflict unless it is forced.
 */
import { equalJson, type JsonObject } from "#lib/base/index.ts";
import { convertVersion, type WithConversions } from "./conversion.ts";
import { type FieldComparison, diffObjectFields, excludeFields } from "./compare.ts";
import {
  difference,
  type FieldSet,
  intersection,
  isEmptyFieldSet,
  type FieldSetPath,
  fieldPathsOf,
  union,
  recursiveDifference,
} from "./field-set.ts";
import { toFieldSet } from "./fields-of.ts";
import { mergeConfiguration } from "./merge.ts";
import { newObjectFieldSet } from "./new-object-fields.ts";
import {
  capUpdateManagers,
  managerIdOf,
  noFieldOwners,
  type FieldOwner,
  type FieldOwnerMap,
  type ManagerIdentity,
} from "./owners.ts";
import { prune } from "./prune.ts";
import { reconcileFieldSetWithSchema } from "./reconcile.ts";
import { type ApplyVersions, unmanagedFields } from "./version.ts";

interface Write {
  readonly owners: FieldOwnerMap;
  readonly by: ManagerIdentity;
  /** RFC 3339, in whole seconds. */
  readonly time: string;
  readonly versions: ApplyVersions;
}

export interface OwnershipUpdate extends Write {
  /** Undefined for a new object. */
  readonly old: object | undefined;
  readonly next: object;
}

export function* ownersAfterUpdate({
  owners,
  by,
  time,
  versions,
  old,
  next,
}: OwnershipUpdate): WithConversions<FieldOwnerMap> {
  if (old === undefined && owners.size === 0) return ownersOfNew({ by, time, versions, next });
  const changes = new Changes(versions, old ?? {}, next);
  const { requested } = versions;
  const left = (yield* release(reconciled(owners, versions), changes)).owners;
  const change = (yield* changes.at(requested.apiVersion))!;
  const taken = difference(changes.written(change), unmanagedFields);
  if (isEmptyFieldSet(taken)) return left;
  const id = managerIdOf(by);
  const before = left.get(id);
  const fields = before ? union(taken, before.fields) : taken;
  return capUpdateManagers(new Map(left).set(id, { ...by, time, fields }));
}

function ownersOfNew({ by, time, versions, next }: Omit<OwnershipUpdate, "owners" | "old">): FieldOwnerMap {
  const fields = newObjectFieldSet(next, versions.requested);
  return isEmptyFieldSet(fields) ? noFieldOwners : new Map([[managerIdOf(by), { ...by, time, fields }]]);
}

export interface ServerSideApplyInput extends Write {
  /** The decoded object. For a new object, a stub with only its identity. */
  readonly live: object;
  readonly configuration: object;
  readonly force: boolean;
}

export type ServerSideApplyResult =
  { readonly object: JsonObject; readonly owners: FieldOwnerMap } | { readonly conflicts: readonly FieldConflict[] };

export interface FieldConflict {
  readonly owner: ManagerIdentity;
  readonly path: FieldSetPath;
}

export function* serverSideApply(request: ServerSideApplyInput): WithConversions<ServerSideApplyResult> {
  const { live, configuration, owners, by, time, force, versions } = request;
  const { requested } = versions;
  const id = managerIdOf(by);
  const known = owners.size > 0 ? reconciled(owners, versions) : ownersBeforeFirstApply(request);
  const last = known.get(id);
  const fields = recursiveDifference(toFieldSet(configuration, requested.type), requested.reset);
  const claimed = new Map(known).set(id, { ...by, time: last?.time, fields });
  const merged = mergeConfiguration(live, configuration, requested.type);
  const object = last === undefined ? merged : yield* prune({ merged, last, owners: claimed, versions });
  const { owners: left, taken } = yield* release(claimed, new Changes(versions, live, object), id);
  if (taken.length > 0 && !force) return { conflicts: conflictsOf(taken) };
  const own = difference(fields, unmanagedFields);
  const after = new Map(left);
  if (isEmptyFieldSet(own)) after.delete(id);
  else after.set(id, { ...by, time: last && equalJson(live, object) ? last.time : time, fields: own });
  return { object, owners: after };
}

/** Assigns all fields of an object without managedFields to the manager `before-first-apply`. */
function ownersBeforeFirstApply({ live, by, time, versions }: ServerSideApplyInput): FieldOwnerMap {
  const unknown: ManagerIdentity = { ...by, manager: "before-first-apply", operation: "Update" };
  return ownersOfNew({ by: unknown, time, versions, next: live });
}

/** Compares two objects lazily, once for each API version in which a manager owns fields. */
class Changes {
  readonly #versions: ApplyVersions;
  readonly #old: object;
  readonly #next: object;
  readonly #known = new Map<string, FieldComparison | undefined>();
  readonly #written = new Map<FieldComparison, FieldSet>();

  constructor(versions: ApplyVersions, old: object, next: object) {
    this.#versions = versions;
    this.#old = old;
    this.#next = next;
  }

  /** The result is undefined for a version that is no longer served. */
  *at(apiVersion: string): WithConversions<FieldComparison | undefined> {
    if (!this.#known.has(apiVersion)) this.#known.set(apiVersion, yield* this.#compare(apiVersion));
    return this.#known.get(apiVersion);
  }

  /** Returns the added and modified fields. Memoized, because there may be thousands of owners. */
  written(change: FieldComparison): FieldSet {
    const known = this.#written.get(change);
    if (known !== undefined) return known;
    const fields = union(change.modified, change.added);
    this.#written.set(change, fields);
    return fields;
  }

  *#compare(apiVersion: string): WithConversions<FieldComparison | undefined> {
    const { requested, find } = this.#versions;
    const version = apiVersion === requested.apiVersion ? requested : find(apiVersion);
    if (version === undefined) return undefined;
    const old = yield* convertVersion(this.#old as JsonObject, requested.apiVersion, apiVersion);
    const next = yield* convertVersion(this.#next as JsonObject, requested.apiVersion, apiVersion);
    return excludeFields(diffObjectFields(old, next, version.type), version.reset);
  }
}

interface LostFields {
  readonly owner: FieldOwner;
  readonly fields: FieldSet;
}

/**
 * Removes deleted and changed fields from all owners but `except`. `taken` lists the changed fields, which are
 * conflicts for an apply.
 */
function* release(
  owners: FieldOwnerMap,
  changes: Changes,
  except?: string,
): WithConversions<{ readonly owners: FieldOwnerMap; readonly taken: readonly LostFields[] }> {
  const losses: LostFields[] = [];
  const left = new Map<string, FieldOwner>();
  for (const [id, owner] of owners) {
    if (id === except) {
      left.set(id, owner);
      continue;
    }
    const change = yield* changes.at(owner.apiVersion);
    if (change === undefined) continue;
    const taken = intersection(owner.fields, changes.written(change));
    if (!isEmptyFieldSet(taken)) losses.push({ owner, fields: taken });
    const fields = difference(difference(owner.fields, taken), change.removed);
    if (!isEmptyFieldSet(fields)) left.set(id, fields === owner.fields ? owner : { ...owner, fields });
  }
  return { owners: left, taken: losses };
}

const conflictsOf = (taken: readonly LostFields[]): FieldConflict[] =>
  taken
    .toSorted((a, b) => (managerIdOf(a.owner) < managerIdOf(b.owner) ? -1 : 1))
    .flatMap(({ owner, fields }) => [...fieldPathsOf(fields)].map((path) => ({ owner, path })));

/** Adapts field sets to the current types of custom resources, which may have changed since the sets were stored. */
function reconciled(owners: FieldOwnerMap, { requested, find }: ApplyVersions): FieldOwnerMap {
  const result = new Map<string, FieldOwner>();
  for (const [id, owner] of owners) {
    const version = owner.apiVersion === requested.apiVersion ? requested : find(owner.apiVersion);
    if (version === undefined) continue;
    const fields = version.type.isCustom ? reconcileFieldSetWithSchema(owner.fields, version.type) : owner.fields;
    result.set(id, fields === owner.fields ? owner : { ...owner, fields });
  }
  return result;
}
