/**
 * Each kind of the API is a ResourceDefinition in its own file, and `index.ts` lists them. Routes, discovery, OpenAPI,
 * storage keys, tables, short names, the client's references, roles and the conformance suite are derived from it.
 */
import { cloneJson } from "#lib/base/index.ts";
import type { FieldError } from "../meta/status.ts";
import { type Draft, type KubeObject, shortGroup } from "../meta/object.ts";
import type { TypeReference } from "../schema/index.ts";
import type { CustomResourceDefinition, JSONSchemaProps } from "../types/apiextensions.v1.ts";

export type Verb = "create" | "delete" | "deletecollection" | "get" | "list" | "patch" | "update" | "watch";

export interface ResourceDefinition<T extends KubeObject = KubeObject> {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly plural: string;
  readonly singular: string;
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly namespaced: boolean;
  /** The type name, such as `core/v1.Pod`, or the type itself for custom resources. Resolve it with `typeOf`. */
  readonly type: TypeReference;
  readonly verbs: readonly Verb[];
  /**
   * The least privileged of the roles `view`, `edit` and `admin` that may read this kind (including status and scale),
   * and the least privileged that may write it. Each role includes the permissions of the previous one. If absent, only
   * `cluster-admin` has access.
   */
  readonly roles?: { readonly read: "view" | "edit" | "admin"; readonly write?: "edit" | "admin" };
  readonly subresources: readonly Subresource[];
  /**
   * The resource that owns the storage key, if several versions or groups serve the same stored objects (as with
   * Events).
   */
  readonly storedAs?: { readonly group: string; readonly plural: string };
  /**
   * `toStored` and `fromStored` convert an object to the `storedAs` resource and back, without mutating the argument.
   */
  readonly toStored?: (object: T) => KubeObject;
  readonly fromStored?: (stored: KubeObject) => T;
  /**
   * Reports whether the results of defaulting, strategy and validation are independent of the object's name and the
   * time, so that objects with equal content are created identically.
   */
  readonly isSameForAllNames?: (object: T) => boolean;
  /** Sets missing fields of a decoded object, in place. Must be idempotent. */
  readonly defaults?: (object: T) => void;
  /** Clears fields that a create may not set, such as the status, and fills in server-set fields. Mutates `object`. */
  readonly prepareForCreate?: (object: T, context: StrategyContext) => void;
  /** Copies fields that an update may not change, such as the status, from `old`. Mutates `next`. */
  readonly prepareForUpdate?: (next: T, old: T, context: StrategyContext) => void;
  /**
   * Replaces `prepareForUpdate` for writes to `/status`. Keeps the old spec, and any metadata that such writes may not
   * change.
   */
  readonly prepareForStatusUpdate?: (next: T, old: T, context: StrategyContext) => void;
  /** Validates everything but metadata. Callers use `validate.ts`, which adds the rules for metadata. */
  readonly validate?: (object: T) => FieldError[];
  /**
   * Dotted paths of the fields that `prepareForUpdate` and `prepareForStatusUpdate` reset. Server-side apply assigns no
   * ownership of them. Fields implied by the subresources need not be listed (see `apply/version.ts`).
   */
  readonly resetFields?: { readonly main?: readonly string[]; readonly status?: readonly string[] };
  /** Called on create, in addition to `validate`. */
  readonly validateCreate?: (object: T) => FieldError[];
  /** Called on update, in addition to `validate`, to check which changes are allowed. */
  readonly validateUpdate?: (next: T, old: T) => FieldError[];
  readonly validateStatusUpdate?: (next: T, old: T) => FieldError[];
  /** Checks a name, and returns messages. The default is a DNS-1123 subdomain. */
  readonly validateName?: (name: string) => string[];
  /** If false, an update must contain the resourceVersion that it replaces. The default is true. */
  readonly allowsUnconditionalUpdate?: boolean;
  /** Whether a PUT creates the object if it does not exist. Defaults to false. */
  readonly allowsCreateOnUpdate?: boolean;
  /** Whether a DELETE returns the deleted object. By default it returns a Status. */
  readonly returnsDeleted?: boolean;
  /** Whether metadata.generation is incremented when anything other than metadata and status changes. */
  readonly hasGeneration: boolean;
  /** Whether a change to the annotations also increments the generation, because a controller acts on them. */
  readonly generationCoversAnnotations?: boolean;
  /**
   * Returns the fields for selectors, in addition to metadata.name and metadata.namespace. Returns all fields even for
   * an empty object.
   */
  readonly selectableFields?: (object: T) => Record<string, string>;
  /**
   * Returns the grace period for the first DELETE. If it is 0 or absent, an object without finalizers is removed
   * immediately.
   */
  readonly deletionGraceSeconds?: (object: T, requested: number | undefined) => number;
  readonly columns: readonly TableColumn<T>[];
  /** Returns the texts for the `Warning:` headers of a successful create or update. */
  readonly warnings?: (object: T, old: T | undefined) => string[];
  /** Set only for custom resources. */
  readonly custom?: CustomResource;
}

export interface CustomResource {
  /** Changes whenever the CRD changes. */
  readonly id: string;
  /** Field names as written in field selectors, such as `spec.color`. */
  readonly selectableFields: readonly string[];
  readonly listKind: string;
  readonly schema: () => JSONSchemaProps;
  /** Reports whether the CRD is being deleted, in which case no objects can be created. */
  readonly isTerminating: () => boolean;
  readonly deprecation: string | undefined;
  readonly scale: ScalePaths | undefined;
  /** Returns the CRD, including its schemas. */
  source(): Draft<CustomResourceDefinition>;
  readonly convertsByWebhook: boolean;
  /** The `group/version` in which objects are stored. */
  readonly storageApiVersion: string;
  /**
   * Converts stored objects of any version to this version, with pruning and defaulting. Returns a promise if a
   * conversion webhook is called. Mutates its arguments.
   */
  fromStored(stored: readonly KubeObject[]): readonly KubeObject[] | Promise<readonly KubeObject[]>;
  /** Converts an object to the storage version. Does not change the argument. */
  toStored(object: KubeObject): KubeObject | Promise<KubeObject>;
}

/** Field paths for the `/scale` subresource, such as `.spec.replicas`. */
export interface ScalePaths {
  readonly specReplicasPath: string;
  readonly statusReplicasPath: string;
  readonly labelSelectorPath?: string;
}

export interface StrategyContext {
  /** Milliseconds since the epoch, fixed for the whole request. */
  readonly nowMs: number;
  readonly username: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

export interface Subresource {
  readonly name: string;
  /** The kind shown in discovery, such as `Scale`, `Pod`, `Binding` or `PodExecOptions`. */
  readonly kind: string;
  /** `group` and `version` are set if the subresource's kind has a different group or version than its parent. */
  readonly group?: string;
  readonly version?: string;
  readonly verbs: readonly Verb[];
  /**
   * A subresource whose body is the object itself (`finalize`) has these two hooks in place of prepareForStatusUpdate
   * and validateStatusUpdate.
   */
  readonly prepareForUpdate?: (next: KubeObject, old: KubeObject, context: StrategyContext) => void;
  readonly validateUpdate?: (next: KubeObject, old: KubeObject) => FieldError[];
  /** Dotted paths of the fields that `prepareForUpdate` resets. */
  readonly resetFields?: readonly string[];
}

export interface TableColumn<T> {
  readonly name: string;
  readonly type: "string" | "integer" | "number" | "boolean" | "date";
  readonly format?: string;
  readonly description: string;
  /** A column with priority 0 is always shown, and others only with `-o wide`. */
  readonly priority: number;
  /** Returns the cell as kubectl prints it. `nowMs` is for ages such as `5m`. */
  readonly value: (object: T, nowMs: number) => string | number | bigint | boolean | null;
}

/** The verbs of a stored kind, in discovery order. */
export const allVerbs: readonly Verb[] = [
  "create",
  "delete",
  "deletecollection",
  "get",
  "list",
  "patch",
  "update",
  "watch",
];

export const statusVerbs: readonly Verb[] = ["get", "patch", "update"];

/** Returns the subresource that forwards requests to the pod, node or service. */
export function proxySubresource(kind: string): Subresource {
  return { name: "proxy", kind, verbs: ["create", "delete", "get", "patch", "update"] };
}

export function statusSubresource(kind: string): Subresource {
  return { name: "status", kind, verbs: statusVerbs };
}

export function listKindOf({ kind, custom }: ResourceDefinition): string {
  return custom?.listKind ?? `${kind}List`;
}

/** Sets the field of `next` to its value in `old`, or removes it if `old` does not have it. */
export function keepField<T extends object>(next: T, old: T, field: keyof T): void {
  if (old[field] === undefined) delete next[field];
  else next[field] = old[field];
}

interface WithStatus extends KubeObject {
  spec?: unknown;
  status?: unknown;
}

/**
 * Kinds with a status use these hooks: writes to `/status` cannot change the spec, and other writes cannot change the
 * status.
 */
export const separateStatusStrategy = {
  prepareForCreate(object: WithStatus): void {
    object.status = {};
  },
  prepareForUpdate(next: WithStatus, old: WithStatus): void {
    keepField(next, old, "status");
  },
  prepareForStatusUpdate(next: WithStatus, old: WithStatus): void {
    keepField(next, old, "spec");
  },
};

/** Returns a `prepareForCreate` that replaces the status of the request. */
export function initialStatus<T extends { status?: unknown }>(status: T["status"]): (object: T) => void {
  return (object) => {
    object.status = cloneJson(status);
  };
}

/** Hooks for kinds whose metadata also cannot be written through `/status`. This is the registry's default. */
export const statusOnlyStrategy = {
  prepareForCreate: separateStatusStrategy.prepareForCreate,
  prepareForUpdate: separateStatusStrategy.prepareForUpdate,
};

type Optional = "categories" | "hasGeneration" | "shortNames" | "singular" | "subresources" | "type" | "verbs";

/** A definition whose functions accept any object. `object` is a phantom field that carries the object type. */
export type ListedResource<T extends KubeObject> = ResourceDefinition & { readonly object?: T };

/** Creates a definition, with defaults for missing properties. */
export function defineResource<T extends KubeObject>(
  definition: Omit<ResourceDefinition<Draft<T>>, Optional> & Partial<Pick<ResourceDefinition<Draft<T>>, Optional>>,
): ListedResource<T> {
  const complete: ResourceDefinition<Draft<T>> = {
    type: `${shortGroup(definition.group)}/${definition.version}.${definition.kind}`,
    singular: definition.kind.toLowerCase(),
    shortNames: [],
    categories: [],
    subresources: [],
    verbs: allVerbs,
    hasGeneration: false,
    ...definition,
  };
  // The registry calls a definition only with objects of its own kind.
  return complete as unknown as ListedResource<T>;
}
