/** Removes fields that the applier's last configuration had and the new one lacks, unless another manager owns them. */
import { type JsonObject } from "#lib/base/index.ts";
import type { StructType } from "../schema/index.ts";
import { convertVersion, type WithConversions } from "./conversion.ts";
import { difference, type FieldSet, intersection, isEmptyFieldSet, emptyFieldSet, union } from "./field-set.ts";
import { toFieldSet } from "./fields-of.ts";
import { withNamedFields } from "./named-fields.ts";
import type { FieldOwner, FieldOwnerMap } from "./owners.ts";
import { removeFields } from "./remove.ts";
import type { ApplyVersions } from "./version.ts";

interface Pruning {
  /** The object with the new configuration merged in, in the requested version. */
  readonly merged: JsonObject;
  /** The applier, with the fields it owned before this request. */
  readonly last: FieldOwner;
  /** All owners, including the applier with its new fields. */
  readonly owners: FieldOwnerMap;
  readonly versions: ApplyVersions;
}

export function* prune({ merged, last, owners, versions }: Pruning): WithConversions<JsonObject> {
  const { requested } = versions;
  const version = versions.find(last.apiVersion);
  if (isEmptyFieldSet(last.fields) || version === undefined) return merged;
  const { type } = version;
  const full = yield* convertVersion(merged, requested.apiVersion, last.apiVersion);
  const lastFields = withNamedFields(last.fields, type);
  const owned = yield* keepOwned(
    { full, pruned: removeFields(full, lastFields, type), at: last.apiVersion },
    owners,
    versions,
  );
  // Unowned fields are kept, unless they were in the applier's last configuration.
  const gone = difference(allFields(full, type), allFields(owned, type));
  const pruned = removeFields(full, intersection(gone, lastFields), type);
  return yield* convertVersion(pruned, last.apiVersion, requested.apiVersion);
}

const allFields = (object: object, type: StructType): FieldSet => withNamedFields(toFieldSet(object, type), type);

interface PruneStep {
  readonly full: JsonObject;
  readonly pruned: JsonObject;
  /** The apiVersion of both objects. */
  readonly at: string;
}

/** Restores pruned fields that any manager owns in any version. Returns the object in version `step.at`. */
function* keepOwned(step: PruneStep, owners: FieldOwnerMap, versions: ApplyVersions): WithConversions<JsonObject> {
  const owned = new Map<string, FieldSet>([[step.at, emptyFieldSet]]);
  for (const { apiVersion, fields } of owners.values()) {
    owned.set(apiVersion, union(owned.get(apiVersion) ?? emptyFieldSet, fields));
  }
  let { full, pruned, at } = step;
  for (const [apiVersion, fields] of owned) {
    const version = versions.find(apiVersion);
    if (version === undefined) continue;
    const { type } = version;
    full = yield* convertVersion(full, at, apiVersion);
    pruned = yield* convertVersion(pruned, at, apiVersion);
    at = apiVersion;
    const kept = union(allFields(pruned, type), withNamedFields(fields, type));
    pruned = removeFields(full, difference(allFields(full, type), kept), type);
  }
  return yield* convertVersion(pruned, at, step.at);
}
