/** How an update of an object, its status or another subresource is prepared and validated. Pure. */
import {
  dropGatedFields,
  invalid,
  invalidValue,
  optimisticLockConflict,
  semanticallyEqual,
  validateForStatusUpdate,
  validateForUpdate,
  validateObjectMetaUpdate,
  type FieldError,
  type KubeObject,
  type ResourceDefinition,
  type StrategyContext,
  type Subresource,
} from "#api/index.ts";
import { type DeepReadonly, equalJson, replaceJsonMembers } from "#lib/base/index.ts";
import type { UserInfo } from "../types.ts";
import { mutableCopyOf } from "./copy.ts";
import { resourceName } from "./keys.ts";
import { keepOldField, setUpdateMetadata } from "./system-metadata.ts";

export interface UpdateStrategy {
  /** Which rules `validate` applies, if they can also run on another thread. */
  readonly validation?: "update" | "status";
  /**
   * Whether the generation stays the same even though the spec changes, because the update is not a change of intent.
   */
  readonly keepsGeneration?: boolean;
  /** Restores the fields that this kind of update must not change, and sets derived fields. */
  prepare?(definition: ResourceDefinition, next: KubeObject, old: KubeObject, context: StrategyContext): void;
  validate(definition: ResourceDefinition, next: KubeObject, old: KubeObject): FieldError[];
  warnings?(definition: ResourceDefinition, next: KubeObject, old: KubeObject): readonly string[];
}

export const mainStrategy: UpdateStrategy = {
  prepare(definition, next, old, context) {
    definition.defaults?.(next);
    if (definition.prepareForUpdate) definition.prepareForUpdate(next, old, context);
    else if (hasStatus(definition)) keepOldField(next as WithStatus, old as WithStatus, "status");
  },
  validation: "update",
  validate: validateForUpdate,
  warnings: (definition, next, old) => definition.warnings?.(next, old) ?? [],
};

export const statusStrategy: UpdateStrategy = {
  prepare(definition, next, old, context) {
    if (definition.prepareForStatusUpdate) return definition.prepareForStatusUpdate(next, old, context);
    const { status, metadata } = next as WithStatus;
    replaceJsonMembers(next, { ...mutableCopyOf(old), ...(status !== undefined && { status }) });
    keepOldField(next.metadata, metadata, "managedFields");
  },
  validation: "status",
  validate: validateForStatusUpdate,
};

/** The strategy for the server's own updates, such as a binding. Only metadata is validated. */
export const internalStrategy: UpdateStrategy = {
  keepsGeneration: true,
  validate: (definition, next, old) => validateObjectMetaUpdate(next.metadata, old.metadata, definition),
};

/** Returns the strategy for subresources that update their parent with their own rules, such as finalize. */
export const subresourceStrategy = (subresource: Subresource): UpdateStrategy => ({
  prepare: (_, next, old, context) => subresource.prepareForUpdate?.(next, old, context),
  validate: (definition, next, old) => [
    ...validateObjectMetaUpdate(next.metadata, old.metadata, definition),
    ...(subresource.validateUpdate?.(next, old) ?? []),
  ],
});

export interface PrepareUpdateOptions {
  readonly strategy: UpdateStrategy;
  readonly user: UserInfo;
  readonly nowMs: number;
  readonly warn: (text: string) => void;
}

/** Mutates `next` into the object to store in place of `current`. Throws Invalid. */
export function prepareUpdate(
  definition: ResourceDefinition,
  next: KubeObject,
  current: DeepReadonly<KubeObject>,
  preparation: PrepareUpdateOptions,
): void {
  const old = current as KubeObject;
  completeUpdate(definition, next, old, preparation);
  checkUpdate(definition, next, old, preparation, preparation.strategy.validate(definition, next, old));
}

/** The first half of `prepareUpdate`: sets the fields that the client must not set. */
export function completeUpdate(
  definition: ResourceDefinition,
  next: KubeObject,
  old: KubeObject,
  { strategy, user, nowMs, warn }: PrepareUpdateOptions,
): void {
  setUpdateMetadata(next, old);
  strategy.prepare?.(definition, next, old, { nowMs, ...user });
  for (const text of dropGatedFields(definition, next, old)) warn(text);
  if (definition.hasGeneration && !strategy.keepsGeneration)
    next.metadata.generation = nextGeneration(definition, next, old, strategy);
}

/** The second half of `prepareUpdate`. `errors` come from `strategy.validate`. */
export function checkUpdate(
  definition: ResourceDefinition,
  next: KubeObject,
  old: KubeObject,
  { strategy, warn }: PrepareUpdateOptions,
  errors: readonly FieldError[],
): void {
  if (errors.length > 0) throw invalid(groupKindNameOf(definition, next), errors);
  for (const text of strategy.warnings?.(definition, next, old) ?? []) warn(text);
}

/** Throws Conflict if `next` has a different resourceVersion, and Invalid if one is required but missing. */
export function checkResourceVersion(
  definition: ResourceDefinition,
  { metadata }: KubeObject,
  current: DeepReadonly<KubeObject>,
): void {
  const { resourceVersion } = metadata;
  if (resourceVersion && resourceVersion !== "0") {
    if (resourceVersion === current.metadata.resourceVersion) return;
    throw optimisticLockConflict(resourceName(definition), current.metadata.name ?? "");
  }
  if (definition.allowsUnconditionalUpdate !== false && !definition.custom) return;
  const error = invalidValue("metadata.resourceVersion", 0, "must be specified for an update");
  throw invalid(groupKindNameOf(definition, current), [error]);
}

export function groupKindNameOf({ group, kind }: ResourceDefinition, { metadata }: DeepReadonly<KubeObject>) {
  return { group, kind, name: metadata.name ?? "" };
}

interface WithStatus extends KubeObject {
  status?: unknown;
}

const hasStatus = (definition: ResourceDefinition): boolean =>
  definition.subresources.some((subresource) => subresource.name === "status");

function nextGeneration(
  definition: ResourceDefinition,
  next: KubeObject,
  old: KubeObject,
  strategy: UpdateStrategy,
): number {
  const { metadata: _m, status: nextStatus, ...nextSpec } = next as WithStatus;
  const { metadata: _o, status: oldStatus, ...oldSpec } = old as WithStatus;
  const generation = old.metadata.generation ?? 1;
  if (
    definition.generationCoversAnnotations &&
    strategy !== statusStrategy &&
    !equalJson(next.metadata.annotations ?? {}, old.metadata.annotations ?? {})
  )
    return generation + 1;
  // Without a status subresource, a custom resource's `status` is an ordinary field. Built-in kinds are compared as in
  // Go, where zero and absent are equal.
  const isSame = definition.custom
    ? equalJson(nextSpec, oldSpec) && (hasStatus(definition) || equalJson(nextStatus, oldStatus))
    : semanticallyEqual(nextSpec, oldSpec);
  return isSame ? generation : generation + 1;
}
