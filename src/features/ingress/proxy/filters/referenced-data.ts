/**
 * Watches only the Secrets and ConfigMaps that routes reference, and caches what is derived from them until they
 * change.
 */
import { type Client, createInformer, resourceReferences } from "#api/client/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { fairShare, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { TlsContext, TlsMaterial } from "#lib/http/index.ts";
import {
  type DecodedData,
  decodedDataOf,
  type DataReference,
  formatDataReference,
  validateReferencedData,
  basicAuthUsersOf,
  type HeaderChange,
  requestHeadersOf,
  type ValueMatch,
} from "../../api/routing/index.ts";

/** Watches one object. `onChange` receives undefined when it is deleted. */
export type WatchReferencedData = (
  reference: DataReference,
  onChange: (object: Secret | ConfigMap | undefined) => void,
) => { readonly synced: Promise<void>; stop(): void };

export const createReferencedDataWatcher =
  (world: World, client: Client): WatchReferencedData =>
  ({ kind, namespace, name }, onChange) => {
    const resource = kind === "Secret" ? resourceReferences.secrets : resourceReferences.configMaps;
    const informer = createInformer<Secret | ConfigMap>({
      world,
      client,
      resource,
      namespace,
      fieldSelector: `metadata.name=${name}`,
    });
    informer.subscribe(({ type, object }) => onChange(type === "deleted" ? undefined : object));
    informer.start();
    return informer;
  };

export interface ReferencedDataOptions {
  readonly watch: WatchReferencedData;
  /** Throws if the key or a certificate is invalid. */
  readonly loadTlsContext: (material: TlsMaterial) => TlsContext;
}

interface Version {
  /** Unique across all objects and all versions of their data. */
  readonly id: number;
  readonly data: DecodedData;
  readonly problems: Map<DataReference["use"], string | undefined>;
  readonly users: Map<DataReference["use"], ReadonlyMap<string, string>>;
  requestHeaders?: HeaderChange | undefined;
}

interface Followed {
  watch?: ReturnType<WatchReferencedData>;
  version?: Version | undefined;
}

/** Each is a request, and the watches of the routes themselves need requests too. Further objects count as missing. */
const watchesMax = 20_000;
/** Approximate size of a TLS context, without its certificates. */
const contextBytes = 16 * 1024;

export class ReferencedData {
  readonly #options: ReferencedDataOptions;
  /** Keyed by `formatDataReference`. */
  readonly #followed = new Map<string, Followed>();
  /** Keyed by version IDs. The context is undefined if the data is invalid. */
  readonly #contexts = new Cache<string, { readonly context: TlsContext | undefined; readonly bytes: number }>({
    name: "tls-contexts",
    bytesMax: 32 * 1024 * 1024,
    ageMs: 3_600_000,
    bytesOf: ({ bytes }) => bytes,
  });
  #lastId = 0;

  constructor(options: ReferencedDataOptions) {
    this.#options = options;
  }

  follow(references: Iterable<DataReference>): void {
    const all = new Map(Array.from(references, (each) => [formatDataReference(each), each]));
    const wanted =
      all.size <= watchesMax ? all : new Map(fairShare([...all], watchesMax, ([, { namespace }]) => namespace));
    for (const [name, { watch }] of this.#followed) {
      if (wanted.has(name)) continue;
      watch?.stop();
      this.#followed.delete(name);
    }
    for (const [name, reference] of wanted) {
      if (this.#followed.has(name)) continue;
      const followed: Followed = {};
      this.#followed.set(name, followed);
      followed.watch = this.#options.watch(reference, (object) => {
        const data = object && decodedDataOf(reference.kind, object);
        if (JSON.stringify(data) === JSON.stringify(followed.version?.data)) return;
        followed.version = data && { id: ++this.#lastId, data, problems: new Map(), users: new Map() };
      });
    }
  }

  /** Resolves when all watches have synced. */
  async synced(): Promise<void> {
    await Promise.all(Array.from(this.#followed.values(), ({ watch }) => watch?.synced));
  }

  /** Stops the watches but keeps the data. */
  stop(): void {
    for (const { watch } of this.#followed.values()) watch?.stop();
  }

  isUsable(reference: DataReference): boolean {
    const version = this.#versionOf(reference);
    if (version === undefined) return false;
    const { use } = reference;
    if (!version.problems.has(use)) version.problems.set(use, validateReferencedData(use, version.data));
    return version.problems.get(use) === undefined;
  }

  users(reference: DataReference): ReadonlyMap<string, string> {
    const version = this.#versionOf(reference);
    if (version === undefined) return new Map();
    if (!version.users.has(reference.use))
      version.users.set(reference.use, basicAuthUsersOf(reference.use, version.data));
    return version.users.get(reference.use)!;
  }

  headers(reference: DataReference): readonly ValueMatch[] {
    const entries = Object.entries(this.#versionOf(reference)?.data ?? {});
    return entries.map(([name, value]) => ({ name: name.toLowerCase(), value: value.trim() }));
  }

  requestHeaders(reference: DataReference): HeaderChange | undefined {
    const version = this.#versionOf(reference);
    return version && (version.requestHeaders ??= requestHeadersOf(version.data));
  }

  /** Returns a fingerprint that changes whenever one of these objects changes. */
  identityOf(references: readonly DataReference[]): string {
    return references.map((each) => this.#versionOf(each)?.id).join();
  }

  /**
   * Returns the TLS context for a certificate and a set of CAs, or undefined if any of them is invalid. `certificate`
   * is a Secret reference or the key pair itself.
   */
  tlsContext(
    certificate: DataReference | TlsMaterial | undefined,
    authorities: readonly DataReference[] = [],
  ): TlsContext | undefined {
    const reference = certificate && "kind" in certificate ? certificate : undefined;
    if (![...(reference ? [reference] : []), ...authorities].every((each) => this.isUsable(each))) return undefined;
    const own = reference && this.#versionOf(reference)!;
    const key = `${own?.id ?? (certificate && "given")} ${this.identityOf(authorities)}`;
    return this.#contexts.getOrCreate(key, () => {
      const joined = (name: string) =>
        authorities.flatMap((each) => this.#versionOf(each)!.data[name] ?? []).join("\n") || undefined;
      const pair = own
        ? { cert: own.data["tls.crt"], key: own.data["tls.key"] }
        : (certificate as TlsMaterial | undefined);
      const material = { ...pair, ca: joined("ca.crt"), crl: joined("ca.crl") };
      const bytes = Object.values(material).reduce((sum, each) => sum + (each?.length ?? 0), contextBytes);
      try {
        return { context: this.#options.loadTlsContext(material), bytes };
      } catch {
        // Ignore the error. The controllers read the same objects and report it to the route's owner.
        return { context: undefined, bytes: contextBytes };
      }
    }).context;
  }

  #versionOf(reference: DataReference): Version | undefined {
    return this.#followed.get(formatDataReference(reference))?.version;
  }
}
