/**
 * Connects the registry to `api/apply`: updates managedFields on every write, and merges applied configurations. Both
 * happen before admission and strategies, so fields that the server fills in have no owner.
 */
import {
  type ApplyVersions,
  applyConfiguration,
  applyVersionOf,
  type ParsedApplyConfiguration,
  type VersionConversion,
  runWithConversions,
  decodeMergedObject,
  formatTime,
  groupVersion,
  type KubeObject,
  managedFieldsOf,
  ownersAfterUpdate,
  ownersBeforeUpdate,
  parseFieldOwners,
  type ResourceDefinition,
  resolveStructType,
  type ManagerIdentity,
} from "#api/index.ts";
import type { DeepReadonly, JsonObject } from "#lib/base/index.ts";
import { stripManagedFields } from "./copy.ts";
import type { ApiScheme } from "./scheme.ts";

/** With `all`, every object has managedFields. With `applied`, only objects that have been applied have them. */
export type FieldTracking = "all" | "applied";

/** The part of a write request that field ownership depends on. */
export interface FieldWrite {
  /** The request's `fieldManager`, or the client program's name. */
  readonly manager: string;
  readonly nowMs: number;
  readonly subresource: string;
  readonly warn: (text: string) => void;
}

export class FieldOwners {
  readonly #versions: ApiScheme;
  readonly #tracking: FieldTracking;

  constructor(versions: ApiScheme, tracking: FieldTracking) {
    this.#versions = versions;
    this.#tracking = tracking;
  }

  /** Sets managedFields of `next`, and nothing else. `old` is undefined for a new object. */
  async update(
    definition: ResourceDefinition,
    next: KubeObject,
    old: DeepReadonly<KubeObject> | undefined,
    write: FieldWrite,
  ): Promise<void> {
    const stored = (old as KubeObject | undefined)?.metadata.managedFields;
    const given = write.subresource === "" ? next.metadata.managedFields : undefined;
    delete next.metadata.managedFields;
    const owners = ownersBeforeUpdate(stored, given);
    // An object without owners gets them with the first apply.
    if (owners.size === 0 && (old !== undefined || this.#tracking === "applied")) return;
    const served = new ServedVersions(this.#versions, definition, write.subresource);
    const by = writer(definition, write, "Update");
    const time = formatTime(write.nowMs);
    const change = { owners, by, time, versions: served, old: old && stripManagedFields(old), next };
    const decision = runWithConversions(ownersAfterUpdate(change), served.convert);
    const after = decision instanceof Promise ? await decision : decision;
    const entries = given === undefined && isSame(owners, after) ? stored : managedFieldsOf(after);
    if (entries) next.metadata.managedFields = entries;
  }

  /** Returns `live` with the configuration applied. To create an object, `live` has only apiVersion and kind. */
  async apply(
    definition: ResourceDefinition,
    live: DeepReadonly<KubeObject>,
    configuration: ParsedApplyConfiguration["object"],
    write: FieldWrite & { readonly force: boolean },
  ): Promise<KubeObject> {
    const { force, nowMs, subresource } = write;
    const served = new ServedVersions(this.#versions, definition, subresource);
    const by = writer(definition, write, "Apply");
    const request = { live: live as KubeObject, configuration, kind: definition, versions: served, by, force };
    return runWithConversions(applyConfiguration({ ...request, time: formatTime(nowMs) }), served.convert);
  }

  /** Admission plugins may edit managedFields. If they become invalid, restores those from before admission. */
  checkAfterAdmission(
    object: KubeObject,
    before: KubeObject["metadata"]["managedFields"],
    warn: FieldWrite["warn"],
  ): void {
    const { managedFields } = object.metadata;
    if (managedFields === before || managedFields === undefined) return;
    try {
      parseFieldOwners(managedFields);
    } catch (error) {
      if (!(error instanceof TypeError || error instanceof SyntaxError)) throw error;
      if (before) object.metadata.managedFields = before;
      else delete object.metadata.managedFields;
      warn(
        `.metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating admission controller; please fix your requests: ${error.message}`,
      );
    }
  }
}

/** The versions in which a resource is served, and the conversions between them. */
class ServedVersions implements ApplyVersions {
  readonly requested: ApplyVersions["requested"];
  readonly #versions: ApiScheme;
  readonly #definition: ResourceDefinition;
  readonly #subresource: string;

  constructor(versions: ApiScheme, definition: ResourceDefinition, subresource: string) {
    this.#versions = versions;
    this.#definition = definition;
    this.#subresource = subresource;
    this.requested = applyVersionOf(definition, subresource);
  }

  find = (apiVersion: string): ApplyVersions["requested"] | undefined => {
    const definition = this.#definitionOf(apiVersion);
    return definition && applyVersionOf(definition, this.#subresource);
  };

  /** Returns a promise if a webhook does the conversion. */
  convert = ({ object, from, to }: VersionConversion): JsonObject | Promise<JsonObject> => {
    const source = this.#definitionOf(from)!;
    const target = this.#definitionOf(to)!;
    const decoded = decodeMergedObject(object, resolveStructType(source.type));
    if (target.custom === undefined) {
      return asJson(this.#versions.fromStored(target, this.#versions.toStored(source, decoded)));
    }
    const converted = target.custom.fromStored([decoded]);
    return converted instanceof Promise ? converted.then(([first]) => asJson(first!)) : asJson(converted[0]!);
  };

  #definitionOf(apiVersion: string): ResourceDefinition | undefined {
    if (apiVersion === this.requested.apiVersion) return this.#definition;
    return this.#versions.equivalents(this.#definition).find((each) => groupVersion(each) === apiVersion);
  }
}

const asJson = (object: KubeObject): JsonObject => object as unknown as JsonObject;

const writer = (
  definition: ResourceDefinition,
  { manager, subresource }: FieldWrite,
  operation: ManagerIdentity["operation"],
): ManagerIdentity => ({ manager: manager || "unknown", operation, apiVersion: groupVersion(definition), subresource });

function isSame(before: ReadonlyMap<string, unknown>, after: ReadonlyMap<string, unknown>): boolean {
  if (before.size !== after.size) return false;
  for (const [id, owner] of before) if (after.get(id) !== owner) return false;
  return true;
}
