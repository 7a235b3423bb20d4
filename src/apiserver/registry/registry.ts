/**
 * Creates, updates and deletes objects of every kind with the same steps. `ObjectStore` writes the result.
 *
 * ```
 * create:  owners → mutating admission → name → system metadata, strategy, validation → validating admission → insert
 * update:  change → owners → mutating admission → `prepareUpdate` → validating admission → replace
 * delete:  admission → remove
 * ```
 *
 * Mutating admission runs before the strategy, so that no plugin can set fields that only the server may set.
 * Validating admission sees the object as it would be stored.
 */
import {
  alreadyExists,
  badRequest,
  dropGatedFields,
  invalid,
  isPlaceholderCrd,
  type KubeObject,
  type ResourceDefinition,
} from "#api/index.ts";
import { cloneJson, type DeepReadonly, type World } from "#lib/base/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import type { AdmissionChain } from "../admission/chain.ts";
import type { AdmissionOperation, AdmissionRequest, ClientRequest } from "../admission/plugin.ts";
import type { UserInfo } from "../types.ts";
import type { Offloader } from "../offload/offloader.ts";
import type { FieldOwners } from "./field-owners.ts";
import { generateName } from "./generate-name.ts";
import { resourceName, type ObjectKey } from "./keys.ts";
import {
  type ObjectUpdater,
  ObjectStore,
  type DeletedObject,
  type ResolvedDeleteOptions,
  type ObjectStoreOptions,
  type StoredObject,
  type StoreWrite,
} from "./object-store.ts";
import { clearSystemMetadata, dedupOwnerReferences, setCreationMetadata } from "./system-metadata.ts";
import {
  checkResourceVersion,
  checkUpdate,
  completeUpdate,
  mainStrategy,
  groupKindNameOf,
  type PrepareUpdateOptions,
  prepareUpdate,
  type UpdateStrategy,
} from "./update-strategy.ts";
import type { EventLoop } from "../event-loop.ts";

export interface RegistryOptions extends ObjectStoreOptions {
  readonly world: World;
  readonly admission: AdmissionChain;
  readonly fieldOwners: FieldOwners;
}

export interface WriteRequest extends StoreWrite {
  readonly user: UserInfo;
  readonly subresource: string;
  readonly warn: (text: string) => void;
  /** Undefined for the server's own writes. */
  readonly client: ClientRequest | undefined;
  /** Size of the request body. */
  readonly size: { readonly bytes: number };
}

/** Returns the request for the server's own writes. */
export function internalWriteRequest(nowMs: number, leaderKey?: LeaderKey): WriteRequest {
  const user = { username: "system:apiserver", groups: ["system:masters"] };
  const manager = "kube-apiserver";
  const size = { bytes: 0 };
  return { user, manager, nowMs, dryRun: false, subresource: "", warn: () => {}, leaderKey, client: undefined, size };
}

interface CreateRequest extends WriteRequest {
  /** Whether the object is admitted as new and then replaces the placeholder with the same name. */
  readonly isReplacement?: boolean;
}

export interface UpdateRequest extends WriteRequest {
  /** Defaults to `mainStrategy`. */
  readonly strategy?: UpdateStrategy;
}

const generateNameTriesMax = 8;

export class Registry extends ObjectStore {
  readonly #world: World;
  readonly #admission: AdmissionChain;
  readonly #fieldOwners: FieldOwners;
  readonly #eventLoop: EventLoop;
  readonly #offloader: Offloader;

  constructor(options: RegistryOptions) {
    super(options);
    this.#world = options.world;
    this.#admission = options.admission;
    this.#fieldOwners = options.fieldOwners;
    this.#eventLoop = options.eventLoop;
    this.#offloader = options.offloader;
  }

  async create(definition: ResourceDefinition, object: KubeObject, request: CreateRequest): Promise<StoredObject> {
    const { namespace = "" } = object.metadata;
    clearSystemMetadata(object);
    dedupOwnerReferences(object, request.warn);
    await this.setOwners(definition, object, undefined, request, request.size.bytes);
    await this.#admit("CREATE", definition, request, object, undefined);
    definition.defaults?.(object);
    const { metadata } = object;
    if ((metadata.namespace ?? "") !== namespace) {
      throw badRequest("the namespace of the provided object does not match the namespace sent on the request");
    }
    if (metadata.name || !metadata.generateName) {
      const created = await this.#createNamed(definition, object, request);
      if (created === undefined) throw alreadyExists(resourceName(definition), metadata.name ?? "");
      return created;
    }
    // A generated name may be taken. Strategies copy the name into labels, so each attempt starts from a fresh copy.
    for (let tries = 1; ; tries++) {
      const name = generateName(metadata.generateName, this.#world.random);
      const next = cloneJson(object);
      next.metadata.name = name;
      const created = await this.#createNamed(definition, next, request);
      if (created !== undefined) return created;
      if (tries === generateNameTriesMax) throw alreadyExists(resourceName(definition), name);
    }
  }

  /** Returns undefined if the name is taken. */
  async #createNamed(
    definition: ResourceDefinition,
    object: KubeObject,
    request: CreateRequest,
  ): Promise<StoredObject | undefined> {
    const { nowMs, user, warn, size } = request;
    const { resourceVersion } = object.metadata;
    setCreationMetadata(object, { definition, nowMs, uid: this.#world.random.uuid() });
    for (const text of dropGatedFields(definition, object, undefined)) warn(text);
    definition.prepareForCreate?.(object, { nowMs, ...user });
    const creation = { what: "create", next: object, old: undefined } as const;
    const validation = this.#offloader.validate(definition, size.bytes, creation);
    const errors = validation instanceof Promise ? await validation : validation;
    if (errors.length > 0) throw invalid(groupKindNameOf(definition, object), errors);
    for (const text of definition.warnings?.(object, undefined) ?? []) warn(text);
    await this.#admission.validate(admissionRequest("CREATE", definition, request, object, undefined));
    if (this.#offloader.isLarge(size.bytes, definition)) await this.#eventLoop.yield();
    // Upstream checks this in its storage layer, so it comes last and a dry run skips it.
    if (resourceVersion && !request.dryRun)
      throw badRequest("resourceVersion should not be set on objects to be created");
    if (request.isReplacement) return this.#replacePlaceholder(definition, object, request);
    return this.insert(definition, object, request);
  }

  /** The CRD keeps its UID and status, so its objects are served without interruption. */
  #replacePlaceholder(
    definition: ResourceDefinition,
    object: KubeObject,
    request: WriteRequest,
  ): Promise<StoredObject> {
    const name = object.metadata.name!;
    const change: ObjectUpdater = async (current) => {
      const old = current as KubeObject;
      if (!isPlaceholderCrd(old)) throw alreadyExists(resourceName(definition), name);
      const next = cloneJson(object);
      clearSystemMetadata(next);
      await this.prepare(definition, next, old, { ...request, strategy: mainStrategy }, request.size.bytes);
      return next;
    };
    return this.replace(definition, { namespace: "", name }, change, request);
  }

  /**
   * `change` must return a new object without mutating its argument (see `mutateCopy`). It is called again after a
   * conflict.
   */
  update(
    definition: ResourceDefinition,
    key: ObjectKey,
    change: ObjectUpdater,
    request: UpdateRequest,
  ): Promise<StoredObject> {
    const { strategy = mainStrategy } = request;
    const steps = async (current: DeepReadonly<KubeObject>, storedBytes: number): Promise<KubeObject> => {
      const old = current as KubeObject;
      const next = await change(current, storedBytes);
      checkResourceVersion(definition, next, old);
      const bytes = Math.max(storedBytes, request.size.bytes);
      dedupOwnerReferences(next, request.warn);
      await this.setOwners(definition, next, old, request, bytes);
      await this.#admit("UPDATE", definition, request, next, old);
      await this.prepare(definition, next, old, { ...request, strategy }, bytes);
      await this.#admission.validate(admissionRequest("UPDATE", definition, request, next, old));
      if (this.#offloader.isLarge(bytes, definition)) await this.#eventLoop.yield();
      return next;
    };
    return this.replace(definition, key, steps, request);
  }

  /** Like `prepareUpdate`, but offloads validation of large objects. */
  async prepare(
    definition: ResourceDefinition,
    next: KubeObject,
    old: KubeObject,
    preparation: PrepareUpdateOptions,
    bytes: number,
  ): Promise<void> {
    const { validation: what } = preparation.strategy;
    if (what === undefined) return prepareUpdate(definition, next, old, preparation);
    completeUpdate(definition, next, old, preparation);
    const validation = this.#offloader.validate(definition, bytes, { what, next, old });
    const errors = validation instanceof Promise ? await validation : validation;
    checkUpdate(definition, next, old, preparation, errors);
  }

  delete(
    definition: ResourceDefinition,
    key: ObjectKey,
    deletion: ResolvedDeleteOptions,
    request: WriteRequest,
  ): Promise<DeletedObject> {
    const check = async (current: KubeObject): Promise<void> => {
      const admission = admissionRequest("DELETE", definition, request, undefined, current);
      await this.#admission.admit(admission);
      await this.#admission.validate(admission);
    };
    return this.remove(definition, key, { ...deletion, check }, request);
  }

  /** Sets managedFields of `next`. `bytes` is the size of the larger object. */
  async setOwners(
    definition: ResourceDefinition,
    next: KubeObject,
    old: KubeObject | undefined,
    request: WriteRequest,
    bytes: number,
  ): Promise<void> {
    const { manager, nowMs, subresource } = request;
    if (manager === undefined) return;
    if (!this.#offloader.isLarge(bytes, definition)) {
      return this.#fieldOwners.update(definition, next, old, { ...request, manager });
    }
    const write = { manager, nowMs, subresource };
    const managedFields = await this.#offloader.run("own", definition, { next, old, write });
    if (managedFields) next.metadata.managedFields = managedFields;
    else delete next.metadata.managedFields;
  }

  async #admit(
    operation: "CREATE" | "UPDATE",
    definition: ResourceDefinition,
    request: WriteRequest,
    object: KubeObject,
    old: KubeObject | undefined,
  ): Promise<void> {
    const { managedFields } = object.metadata;
    await this.#admission.admit(admissionRequest(operation, definition, request, object, old));
    dedupOwnerReferences(object, request.warn);
    this.#fieldOwners.checkAfterAdmission(object, managedFields, request.warn);
  }
}

function admissionRequest(
  operation: AdmissionOperation,
  definition: ResourceDefinition,
  request: WriteRequest,
  object: KubeObject | undefined,
  old: KubeObject | undefined,
): AdmissionRequest {
  const { metadata } = (object ?? old)!;
  const { user, subresource, dryRun, warn, client } = request;
  const name = metadata.name || metadata.generateName || "";
  const { namespace = "" } = metadata;
  return { operation, definition, subresource, namespace, name, object, old, user, dryRun, warn, client };
}
