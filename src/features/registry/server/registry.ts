/**
 * Routes each request to the cluster-wide repositories, or to those of a namespace
 * (docs/internals/images.md#a-namespaces-own-images).
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { createClient, resourceReferences, type Transport } from "#api/client/index.ts";
import { ApiError, clusterImages, imageNamespaceOf } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { repeat } from "#lib/base/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { repeatScrub } from "#lib/scrub/index.ts";
import { repositoryNamespaceOf } from "../api/index.ts";
import { RegistryError } from "./errors.ts";
import { ImageQuota } from "./quota.ts";
import { type RegistryOptions, Repositories } from "./repositories.ts";

const collectMs = 10 * 60_000;
const namedTagsMax = 5;

export class Registry {
  readonly #options: RegistryOptions;
  readonly #clusterWide: Repositories;
  /** Keyed by `NAME.UID`, so that a recreated namespace starts empty. */
  readonly #namespaces = new Map<string, { readonly repositories: Repositories; requests: number }>();
  readonly #namespacesDir: string;
  readonly #stopCollecting: () => void;
  readonly #stopScrubbing: () => void;

  constructor(options: RegistryOptions) {
    const { world, directory } = options;
    this.#options = options;
    this.#clusterWide = new Repositories(options);
    this.#namespacesDir = join(directory, "namespaces");
    if (existsSync(this.#namespacesDir)) for (const key of readdirSync(this.#namespacesDir)) this.#open(key);
    this.#stopCollecting = repeat(world.clock, collectMs, () =>
      this.#collect().catch((error: unknown) =>
        world.log.info("failed to collect registry garbage; will retry", { error }),
      ),
    );
    this.#stopScrubbing = repeatScrub(world, async (rest) => {
      for (const { content } of this.#all()) await content.scrub(rest);
    });
  }

  stop(): void {
    this.#stopCollecting();
    this.#stopScrubbing();
    for (const repositories of this.#all()) repositories.stop();
  }

  /** Only a push can repair these blobs, because no other node has them. */
  problems(): readonly ComponentProblem[] {
    const damaged = this.#all().flatMap(({ content }) => content.damagedTags());
    if (damaged.length === 0) return [];
    const named = damaged.slice(0, namedTagsMax).map(({ tag, path }) => `${tag} (${path})`);
    const more = damaged.length > named.length ? ` and ${damaged.length - named.length} more` : "";
    return [{ code: "RegistryBlobDamaged", detail: named.join(", ") + more }];
  }

  #all(): readonly Repositories[] {
    return [this.#clusterWide, ...this.#namespaces.values().map(({ repositories }) => repositories)];
  }

  /** The API server has already authorized the request for the namespace in its path. */
  async handle(request: Request, sendAsCaller: Transport, sendAsDelegate: Transport): Promise<Response> {
    const name = repositoryNamespaceOf(new URL(request.url).pathname);
    const client = createClient({
      transport: name === undefined ? sendAsCaller : sendAsDelegate,
      userAgent: "registry",
    });
    try {
      if (name === undefined) return await this.#clusterWide.handle(request, client);
      const namespace = await client.get(resourceReferences.namespaces, { name });
      const readQuota = async () => {
        // A slow request must not write to the next namespace of this name.
        if ((await client.get(resourceReferences.namespaces, { name })).metadata.uid !== namespace.metadata.uid)
          throw new RegistryError("DENIED", `the namespace ${name} was deleted`);
        const { items } = await client.list(clusterImages);
        return new ImageQuota(
          namespace,
          items.filter(({ spec }) => imageNamespaceOf(spec.reference) === name),
        );
      };
      const opened = this.#open(`${namespace.metadata.name}.${namespace.metadata.uid}`);
      opened.requests++;
      return await opened.repositories.handle(request, client, readQuota).finally(() => opened.requests--);
    } catch (error) {
      if (error instanceof RegistryError) return error.response();
      if (error instanceof ApiError) return new RegistryError("DENIED", error.message, error.code).response();
      throw error;
    }
  }

  #open(key: string) {
    return this.#namespaces.getOrInsertComputed(key, () => {
      const options = { ...this.#options, directory: join(this.#namespacesDir, key) };
      return { repositories: new Repositories(options, key.split(".")[0]), requests: 0 };
    });
  }

  async #collect(): Promise<void> {
    await this.#clusterWide.collect();
    for (const [key, opened] of this.#namespaces) {
      await opened.repositories.collect();
      if (opened.requests > 0 || !opened.repositories.isEmpty) continue;
      this.#namespaces.delete(key);
      removeTreeSync(join(this.#namespacesDir, key));
    }
  }
}
