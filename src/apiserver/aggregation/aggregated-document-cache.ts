/**
 * Caches the discovery and OpenAPI documents of extension servers. Documents are fetched on demand, and a stale
 * document is served while it is being refreshed.
 */
import type { APIService } from "#api/types/apiregistration.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { ExtensionClient } from "./extension-client.ts";

const freshMs = 30_000;
/** How long a failure is cached before retrying. */
const failedMs = 3_000;
const timeoutMs = 5_000;

export interface AggregatedDocument {
  readonly text: string;
  readonly value: unknown;
}

interface CachedDocument {
  /** The APIService's resourceVersion. The document is refetched when it changes. */
  readonly version: string;
  readonly untilMs: number;
  readonly document: Promise<AggregatedDocument | undefined>;
}

export class AggregatedDocumentCache {
  readonly #world: World;
  readonly #extensions: ExtensionClient;
  readonly #known = new Map<string, CachedDocument>();

  constructor(world: World, extensions: ExtensionClient) {
    this.#world = world;
    this.#extensions = extensions;
  }

  /** Returns undefined if there is no JSON document. Returns the same object until the text changes. */
  get(service: APIService, path: string): Promise<AggregatedDocument | undefined> {
    const key = `${service.metadata.uid} ${path}`;
    const version = service.metadata.resourceVersion ?? "";
    const nowMs = this.#world.clock.monotonicMs();
    const last = this.#known.get(key);
    const old = last?.version === version ? last : undefined;
    if (old !== undefined && nowMs < old.untilMs) return old.document;
    const fresh = this.#read(service, path);
    const pending = { version, untilMs: nowMs + timeoutMs, document: old?.document ?? fresh };
    this.#known.set(key, pending);
    void this.#settle(key, pending, fresh);
    return pending.document;
  }

  /** Removes the documents of all other APIServices. */
  retain(services: Iterable<APIService>): void {
    const uids = new Set([...services].map(({ metadata }) => metadata.uid));
    for (const key of this.#known.keys()) if (!uids.has(key.slice(0, key.indexOf(" ")))) this.#known.delete(key);
  }

  async #settle(key: string, pending: CachedDocument, fresh: Promise<AggregatedDocument | undefined>): Promise<void> {
    const [before, now] = await Promise.all([pending.document, fresh]);
    if (this.#known.get(key) !== pending) return;
    const untilMs = this.#world.clock.monotonicMs() + (now === undefined ? failedMs : freshMs);
    const document = before?.text === now?.text ? pending.document : fresh;
    this.#known.set(key, { version: pending.version, untilMs, document });
  }

  async #read(service: APIService, path: string): Promise<AggregatedDocument | undefined> {
    try {
      const { status, text } = await this.#extensions.get(service, path, timeoutMs);
      return status === 200 ? { text, value: JSON.parse(text) } : undefined;
    } catch (error) {
      const { name } = service.metadata;
      this.#world.log.debug("failed to fetch a document from an extension server", { name, path, error });
      return undefined;
    }
  }
}
