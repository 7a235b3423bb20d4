/**
 * The served resources, their storage versions, and conversion between versions.
 *
 * Built-in definitions are fixed. Custom resource definitions are added and removed by source. The arrays in `all` and
 * `groups` are immutable and replaced on change, so a value derived from an array is valid while that array is current.
 * `whenGone` reports that a definition is no longer served.
 */
import { groupVersion, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import { assert, type DeepReadonly } from "#lib/base/index.ts";
import { resourcePrefix } from "./keys.ts";
import { decodeSharedObject } from "./shortcuts/shared-objects.ts";
import { decodeStoredObject, resourceVersionOffset, type StoredValue } from "./stored.ts";

export type ResourceDefinitions = readonly ResourceDefinition[];

const nothingToCancel = (): void => undefined;
const none: ResourceDefinitions = [];

export class ApiScheme {
  readonly #builtIn: ResourceDefinitions;
  /** Keyed by source, in no particular order. */
  readonly #added = new Map<string, ResourceDefinitions>();
  readonly #byPath = new Map<string, ResourceDefinition>();
  readonly #storage = new Map<string, ResourceDefinition>();
  readonly #offsets = new WeakMap<ResourceDefinition, number>();
  readonly #users = new Map<ResourceDefinition, Set<() => void>>();
  #groups: ReadonlyMap<string, ResourceDefinitions>;
  #all: ResourceDefinitions | undefined;
  #families:
    { readonly of: ResourceDefinitions; readonly families: ReadonlyMap<string, ResourceDefinitions> } | undefined;

  constructor(resources: ResourceDefinitions) {
    this.#builtIn = resources;
    this.#groups = Map.groupBy(resources, ({ group }) => group);
    for (const definition of resources) {
      assert(!this.#byPath.has(pathOf(definition)), `two definitions of ${pathOf(definition)}`);
      this.#add(definition);
    }
  }

  /** The definitions in discovery order: built-in ones first, then the others by group. */
  get all(): ResourceDefinitions {
    return (this.#all ??= [...this.#groups.values()].flat());
  }

  /** The groups in discovery order. */
  get groups(): ReadonlyMap<string, ResourceDefinitions> {
    return this.#groups;
  }

  /**
   * Replaces the definitions of a source, skipping those that conflict with built-in ones. A definition counts as
   * unchanged if it is the same object as before.
   */
  replace(source: string, definitions: ResourceDefinitions): void {
    const before = this.#added.get(source) ?? none;
    const now = definitions.filter((each) => !this.#isBuiltIn(each));
    if (now.length === before.length && now.every((each, index) => each === before[index])) return;
    if (now.length === 0) this.#added.delete(source);
    else this.#added.set(source, now);
    for (const each of before) {
      this.#byPath.delete(pathOf(each));
    }
    for (const each of now) this.#add(each);
    this.#regroup(new Set([...before, ...now].map(({ group }) => group)));
    for (const each of before) {
      if (now.includes(each)) continue;
      const users = this.#users.get(each) ?? [];
      this.#users.delete(each);
      for (const tell of users) tell();
    }
  }

  /** Calls `callback` once when the definition is replaced or no longer served. The returned function cancels that. */
  whenGone(definition: ResourceDefinition, callback: () => void): () => void {
    if (this.#isBuiltIn(definition)) return nothingToCancel;
    let users = this.#users.get(definition);
    if (users === undefined) this.#users.set(definition, (users = new Set()));
    users.add(callback);
    return () => {
      users.delete(callback);
      if (users.size === 0 && this.#users.get(definition) === users) this.#users.delete(definition);
    };
  }

  find(of: {
    readonly group: string;
    readonly version: string;
    readonly resource: string;
  }): ResourceDefinition | undefined {
    return this.#byPath.get(`${groupVersion(of)}/${of.resource}`);
  }

  findKind(apiVersion: string, kind: string): ResourceDefinition | undefined {
    const group = apiVersion.includes("/") ? apiVersion.slice(0, apiVersion.indexOf("/")) : "";
    return this.#groups.get(group)?.find((each) => each.kind === kind && groupVersion(each) === apiVersion);
  }

  storageOf(definition: ResourceDefinition): ResourceDefinition {
    return this.#storage.get(resourcePrefix(definition)) ?? definition;
  }

  /** See `spliced`. */
  offsetOf(definition: ResourceDefinition): number {
    const storage = this.storageOf(definition);
    let offset = this.#offsets.get(storage);
    if (offset === undefined) this.#offsets.set(storage, (offset = resourceVersionOffset(storage)));
    return offset;
  }

  /** Returns the other definitions under which the same objects are served. */
  equivalents(definition: ResourceDefinition): ResourceDefinitions {
    if (this.#families?.of !== this.all) {
      const families = Map.groupBy(this.all, resourcePrefix);
      this.#families = { of: this.all, families };
    }
    const family = this.#families.families.get(resourcePrefix(definition)) ?? [];
    return family.length < 2 ? [] : family.filter((each) => each !== definition);
  }

  isStorage(definition: ResourceDefinition): boolean {
    return this.storageOf(definition) === definition;
  }

  /** Returns a new object in the version of `definition`. */
  decode(definition: ResourceDefinition, stored: StoredValue): KubeObject {
    return this.fromStored(definition, decodeStoredObject(stored));
  }

  /** Like `decode`, but all readers share one object. */
  read(definition: ResourceDefinition, stored: StoredValue): DeepReadonly<KubeObject> {
    // Conversions do not mutate their argument.
    return this.fromStored(definition, decodeSharedObject(stored) as KubeObject);
  }

  fromStored(definition: ResourceDefinition, object: KubeObject): KubeObject {
    if (this.isStorage(definition)) return object;
    return retyped(definition, definition.fromStored?.(object) ?? object);
  }

  toStored(definition: ResourceDefinition, object: KubeObject): KubeObject {
    if (this.isStorage(definition)) return object;
    return retyped(this.storageOf(definition), definition.toStored?.(object) ?? object);
  }

  /**
   * If several definitions have the same key prefix, the first is the storage version, unless `storedAs` names a
   * different definition. Custom resources are converted by `CustomResource.fromStored`, so here each of their versions
   * counts as the storage version.
   */
  #add(definition: ResourceDefinition): void {
    this.#byPath.set(pathOf(definition), definition);
    if (definition.custom) return;
    const prefix = resourcePrefix(definition);
    const known = this.#storage.get(prefix);
    if (known === undefined || (definition.storedAs === undefined && known.storedAs !== undefined)) {
      this.#storage.set(prefix, definition);
    }
  }

  #isBuiltIn(definition: ResourceDefinition): boolean {
    const { group, plural, kind } = definition;
    return this.#builtIn.some((each) => each.group === group && (each.plural === plural || each.kind === kind));
  }

  #regroup(changed: ReadonlySet<string>): void {
    const groups = new Map(this.#groups);
    for (const group of changed) {
      const added = [...this.#added.values()].flat().filter((each) => each.group === group);
      added.sort((a, b) => (a.plural < b.plural ? -1 : a.plural > b.plural ? 1 : 0));
      const own = [...this.#builtIn.filter((each) => each.group === group), ...added];
      if (own.length === 0) groups.delete(group);
      else groups.set(group, own);
    }
    const first = new Set(this.#builtIn.map(({ group }) => group));
    const others = [...groups.keys()].filter((group) => !first.has(group)).sort();
    this.#groups = new Map([...first, ...others].map((group) => [group, groups.get(group)!]));
    this.#all = undefined;
  }
}

const pathOf = (definition: ResourceDefinition): string => `${groupVersion(definition)}/${definition.plural}`;

function retyped(definition: ResourceDefinition, object: KubeObject): KubeObject {
  const { apiVersion: _a, kind: _k, ...rest } = object;
  return { apiVersion: groupVersion(definition), kind: definition.kind, ...rest };
}
