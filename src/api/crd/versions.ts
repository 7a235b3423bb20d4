/** Conversion between the served versions of a custom resource and the stored one. */
import {
  type Draft,
  groupVersion,
  type KindName,
  type KubeObject,
  readCustomObject,
  type StructType,
} from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { applyDefaults } from "./object/apply-defaults.ts";
import type { Schema } from "./schema.ts";
import { typeOfSchema } from "./type.ts";

/** Converts objects to one version with the conversion webhook. Keeps their order. */
export type ConvertObjects = (objects: readonly KubeObject[], apiVersion: string) => Promise<readonly KubeObject[]>;

/** The schema of one version. Loaded on first use, because most versions never have objects. */
export class VersionSchema {
  readonly #kind: KindName;
  readonly #load: () => Schema;
  #schema: Schema | undefined;
  #type: StructType | undefined;

  constructor(kind: KindName, load: () => Schema) {
    this.#kind = kind;
    this.#load = load;
  }

  get schema(): Schema {
    return (this.#schema ??= this.#load());
  }

  get type(): StructType {
    return (this.#type ??= typeOfSchema(this.#kind, this.schema));
  }

  /** Removes unknown fields, in place. */
  prune(object: KubeObject): void {
    readCustomObject(object as unknown as Record<string, unknown>, this.type);
  }

  /** Removes unknown fields and applies defaults, in place. */
  complete(object: KubeObject): void {
    this.prune(object);
    applyDefaults(object, this.schema);
  }
}

export class StoredVersions {
  readonly #schemas: ReadonlyMap<string, VersionSchema>;
  readonly storageApiVersion: string;
  readonly #convert: ConvertObjects | undefined;
  readonly load: () => Draft<CustomResourceDefinition>;

  /**
   * Without `convert`, conversion only changes `apiVersion`. `load` reloads the CRD with its schemas, which can be
   * megabytes and are rarely needed.
   */
  constructor(
    { spec }: Draft<CustomResourceDefinition>,
    convert: ConvertObjects | undefined,
    load: () => Draft<CustomResourceDefinition>,
  ) {
    const { group, names, versions } = spec;
    let loaded: Draft<CustomResourceDefinition> | undefined;
    const schemaOf = (index: number): Schema => (loaded ??= load()).spec.versions[index]?.schema?.openAPIV3Schema ?? {};
    this.#schemas = new Map(
      versions.map(({ name }, index) => {
        const kind = { group, version: name, kind: names.kind };
        return [groupVersion(kind), new VersionSchema(kind, () => schemaOf(index))];
      }),
    );
    this.storageApiVersion = groupVersion({ group, version: versions.find(({ storage }) => storage)!.name });
    this.#convert = convert;
    this.load = load;
  }

  get convertsByWebhook(): boolean {
    return this.#convert !== undefined;
  }

  schemaOf(apiVersion: string): VersionSchema {
    return this.#schemas.get(apiVersion)!;
  }

  /** See `CustomResource.fromStored`. Sets the defaults of the stored version, before the conversion. */
  fromStored(
    stored: readonly KubeObject[],
    apiVersion: string,
  ): readonly KubeObject[] | Promise<readonly KubeObject[]> {
    for (const object of stored) this.#schemas.get(object.apiVersion ?? "")?.complete(object);
    const others = stored.filter((object) => object.apiVersion !== apiVersion);
    if (others.length === 0) return stored;
    const version = this.schemaOf(apiVersion);
    if (this.#convert === undefined) {
      for (const object of others) {
        object.apiVersion = apiVersion;
        version.prune(object);
      }
      return stored;
    }
    return this.#convert(others, apiVersion).then((converted) => {
      for (const object of converted) version.prune(object);
      const next = converted.values();
      return stored.map((object) => (object.apiVersion === apiVersion ? object : next.next().value!));
    });
  }

  toStored(object: KubeObject): KubeObject | Promise<KubeObject> {
    if (object.apiVersion === this.storageApiVersion) return object;
    const version = this.schemaOf(this.storageApiVersion);
    const finish = (stored: KubeObject): KubeObject => {
      version.prune(stored);
      return stored;
    };
    if (this.#convert === undefined) return finish({ ...structuredClone(object), apiVersion: this.storageApiVersion });
    return this.#convert([object], this.storageApiVersion).then(([converted]) => finish(converted!));
  }
}
