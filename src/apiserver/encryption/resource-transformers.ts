/** Selects the transformers for a value by its store key. */
import type { ResourceDefinition } from "#api/index.ts";
import type { GroupResource } from "./configuration.ts";
import { isEncrypted, hasBytePrefix, type Transformer } from "./transformer.ts";

/** The transformers for a set of resources. The first encrypts, and all of them decrypt. */
export interface TransformerRule {
  readonly resources: readonly GroupResource[];
  readonly transformers: readonly Transformer[];
}

const registryPrefix = "/registry/";

export class ResourceTransformers {
  /** Resources that a rule names explicitly, by key prefix. */
  readonly #named: readonly (readonly [prefix: string, transformers: readonly Transformer[]])[];
  readonly #rules: readonly TransformerRule[];
  readonly #wildcards: readonly TransformerRule[];
  readonly #builtIn: ReadonlyMap<string, GroupResource>;
  readonly #byPrefix = new Map<string, readonly Transformer[] | undefined>();
  /** Whether any resource rejects unencrypted values. */
  readonly #isStrict: boolean;

  /** Decrypts values of any resource, so that changing the rules never makes its values unreadable. */
  readonly #reader: Transformer;

  /** As upstream, rules are checked in order, and a rule that names the resource takes precedence over wildcards. */
  constructor(
    rules: readonly TransformerRule[],
    { definitions, reader }: { readonly definitions: readonly ResourceDefinition[]; readonly reader: Transformer },
  ) {
    this.#rules = rules;
    this.#reader = reader;
    this.#builtIn = new Map(
      definitions.map((definition) => {
        const { group, plural } = definition.storedAs ?? definition;
        return [prefixOf({ group, resource: plural }), { group, resource: plural }];
      }),
    );
    this.#named = rules.flatMap(({ resources, transformers }) =>
      resources
        .filter(({ resource }) => resource !== "*")
        .map((resource) => [prefixOf(resource), transformers] as const),
    );
    this.#wildcards = rules.filter(({ resources }) => resources.some(({ resource }) => resource === "*"));
    this.#isStrict = rules.some(({ transformers }) => transformers.every(({ prefix }) => prefix.length > 0));
  }

  /** Returns undefined if values of this key are not encrypted. */
  of(key: string): readonly Transformer[] | undefined {
    for (const [prefix, transformers] of this.#named) if (key.startsWith(prefix)) return transformers;
    return this.#wildcards.length === 0 ? undefined : this.#byWildcard(key);
  }

  /** Identifies how new values are stored. Equal settings and keys give equal write configurations. */
  get writeConfiguration(): string {
    const ofRule = ({ resources, transformers: [writer] }: TransformerRule): string =>
      `${resources.map(({ group, resource }) => `${resource}.${group}`).join()}=${writer!.writeConfiguration}`;
    return this.#rules.map(ofRule).join(" ");
  }

  /** Reports whether a value can be returned without decryption. Nearly all can, so this must be fast. */
  isPlain(value: Uint8Array, key: string): boolean {
    if (value.length === 0) return true;
    return (
      !isEncrypted(value) && (!this.#isStrict || this.of(key)?.some(({ prefix }) => prefix.length === 0) !== false)
    );
  }

  /** Throws or rejects with the reason if the value cannot be read. */
  decrypt(value: Uint8Array, key: string): Uint8Array | Promise<Uint8Array> {
    let failure: unknown = new Error("no matching prefix found");
    for (const transformer of [...(this.of(key) ?? []), this.#reader]) {
      if (transformer.prefix.length === 0 || !hasBytePrefix(value, transformer.prefix)) continue;
      try {
        return transformer.decrypt(value, key);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Reports whether `value` is encrypted differently from how a new value for this key would be. */
  isStale(value: Uint8Array, key: string): boolean {
    const [writer] = this.of(key) ?? [];
    if (writer === undefined || writer.prefix.length === 0) return isEncrypted(value);
    return !hasBytePrefix(value, writer.prefix) || writer.isStale(value);
  }

  #byWildcard(key: string): readonly Transformer[] | undefined {
    const prefix = this.#resourcePrefixOf(key);
    if (prefix === undefined) return undefined;
    if (!this.#byPrefix.has(prefix)) this.#byPrefix.set(prefix, this.#find(prefix));
    return this.#byPrefix.get(prefix);
  }

  #find(prefix: string): readonly Transformer[] | undefined {
    const of = this.#builtIn.get(prefix) ?? customResourceOf(prefix);
    const hasWildcard = (wanted: string) =>
      this.#wildcards.find(({ resources }) =>
        resources.some(({ group, resource }) => resource === "*" && group === wanted),
      );
    return (hasWildcard(of.group) ?? hasWildcard("*"))?.transformers;
  }

  /**
   * Keys are `/registry/<plural>/…` or `/registry/<group>/<plural>/…`. Returns undefined for keys that do not hold
   * objects, such as claims.
   */
  #resourcePrefixOf(key: string): string | undefined {
    if (!key.startsWith(registryPrefix)) return undefined;
    const first = key.indexOf("/", registryPrefix.length) + 1;
    if (first === 0) return undefined;
    const core = key.slice(0, first);
    if (this.#builtIn.has(core)) return core;
    const second = key.indexOf("/", first) + 1;
    const prefix = key.slice(0, second);
    const isCustom = core.includes(".") && core !== `${registryPrefix}kubun.dev/`;
    return second > 0 && (isCustom || this.#builtIn.has(prefix)) ? prefix : undefined;
  }
}

const prefixOf = ({ group, resource }: GroupResource): string =>
  `${registryPrefix}${group === "" ? "" : `${group}/`}${resource}/`;

function customResourceOf(prefix: string): GroupResource {
  const [group = "", resource = ""] = prefix.slice(registryPrefix.length).split("/");
  return { group, resource };
}
