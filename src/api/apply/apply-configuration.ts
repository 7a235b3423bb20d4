/**
 * Handles one server-side apply request: validates the configuration, merges it into the object, and records field
 * ownership.
 */
import { cloneJson, type JsonObject } from "#lib/base/index.ts";
import { decodePatchedObject } from "../codec/decode.ts";
import { groupVersion, type KubeObject } from "../meta/object.ts";
import { badRequest } from "../meta/status.ts";
import type { KindName, StructType } from "../schema/index.ts";
import { typeErrorsOf } from "./type-check.ts";
import type { WithConversions } from "./conversion.ts";
import { conflictError } from "./conflict.ts";
import { updateLastApplied, withoutLastAppliedConflicts } from "./last-applied.ts";
import { managedFieldsOf, fieldOwnersOf, type ManagerIdentity } from "./owners.ts";
import { serverSideApply } from "./ownership.ts";
import type { ApplyVersions } from "./version.ts";

interface ApplyRequest {
  /** The stored object in the requested version. For a new object, a stub with only its identity. */
  readonly live: KubeObject;
  readonly configuration: JsonObject;
  readonly kind: KindName;
  readonly versions: ApplyVersions;
  readonly by: ManagerIdentity;
  /** RFC 3339, in whole seconds. */
  readonly time: string;
  readonly force: boolean;
}

/** Returns the new object with its managedFields. Throws 400 for an invalid configuration, 409 for conflicts. */
export function* applyConfiguration(request: ApplyRequest): WithConversions<KubeObject> {
  const { live, configuration, versions, by, time, force } = request;
  checkApplyConfiguration(configuration, request.kind, versions.requested.type);
  const { managedFields, ...metadata } = live.metadata;
  const current: KubeObject = { ...live, metadata };
  const change = { live: current, configuration, owners: fieldOwnersOf(managedFields), versions, by, time };
  let applied = yield* serverSideApply({ ...change, force });
  if ("conflicts" in applied) {
    const { requested } = versions;
    const conflicts = withoutLastAppliedConflicts(applied.conflicts, { manager: by.manager, live: current, requested });
    if (conflicts.length > 0) throw conflictError(conflicts);
    applied = yield* serverSideApply({ ...change, force: true });
    if ("conflicts" in applied) throw conflictError(applied.conflicts);
  }
  const object = decodeMergedObject(applied.object, versions.requested.type);
  updateLastApplied(object, configuration, by.manager);
  const entries = managedFieldsOf(applied.owners);
  if (entries) object.metadata.managedFields = entries;
  return object;
}

/** Returns a decoded copy of a merged object, which may contain nulls and share structure with the configuration. */
export function decodeMergedObject(merged: JsonObject, type: StructType): KubeObject {
  const { object } = decodePatchedObject<KubeObject>({
    object: cloneJson(merged),
    type,
    patchText: () => JSON.stringify(merged),
  });
  object.metadata ??= {};
  return object;
}

/** Throws a 400 error if the configuration does not match the kind and its schema. */
export function checkApplyConfiguration(configuration: JsonObject, kind: KindName, type: StructType): void {
  if (configuration["apiVersion"] !== groupVersion(kind) || configuration["kind"] !== kind.kind) {
    throw badRequest(`invalid object type: ${printKind(configuration)}`);
  }
  const problems = typeErrorsOf(configuration, type);
  const metadata = configuration["metadata"] as KubeObject["metadata"] | undefined;
  if (problems !== undefined) {
    const { namespace = "", name = "" } = Object(metadata) as KubeObject["metadata"];
    const what = `${namespace}/${name}; ${printKind(configuration)}`;
    throw badRequest(`failed to create typed patch object (${what}): ${problems}`);
  }
  if (metadata?.managedFields) throw badRequest("metadata.managedFields must be nil");
}

/** Prints the kind as Go prints it: `apps/v1, Kind=Deployment`, `/v1, Kind=Pod`. */
function printKind({ apiVersion, kind }: JsonObject): string {
  const text = typeof apiVersion === "string" ? apiVersion : "";
  return `${text.includes("/") ? text : `/${text}`}, Kind=${typeof kind === "string" ? kind : ""}`;
}
