/** Tells the cluster about the images that are loaded on this node, and copies those of other nodes. */
import { type ClusterImage, clusterImages, isReason } from "#api/index.ts";
import { type Client, compareResourceVersions, createInformer, type RunningInformer } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { KeyedLock, within, type World } from "#lib/base/index.ts";
import {
  type BlobSource,
  fullName,
  type LoadOptions,
  type OwnImage,
  type OwnImages,
} from "#node/runtime/images/index.ts";
import { type ImageService, RuntimeError } from "#node/runtime/index.ts";
import { type NameState, objectNameOf, type Peer, peersOf, stateOf } from "./plan.ts";

export interface ClusterImagesOptions {
  readonly world: World;
  /** The client has the identity of the kubelet. */
  readonly client: Client;
  readonly nodeName: string;
  readonly nodeRole: "server" | "worker";
  readonly images: OwnImages & ImageService;
  readonly nodes: () => Promise<readonly Node[]>;
  readonly connect: (peer: Peer) => BlobSource;
}

export interface Loaded<Result> {
  readonly result: Result;
  /** There is one warning for each name that other nodes will not know. */
  readonly warnings: readonly string[];
}

/** Without the API, the node goes on with the images that it has. */
const apiWaitMs = 10_000;
const conflictsMax = 5;

export class ClusterImages {
  readonly #options: ClusterImagesOptions;
  readonly #entries: RunningInformer<ClusterImage>;
  readonly #names = new KeyedLock();
  readonly #known: Promise<void>;
  #isStopped = false;

  constructor(options: ClusterImagesOptions) {
    this.#options = options;
    const { world, client, images } = options;
    this.#entries = createInformer({ world, client, resource: clusterImages, transform: withoutExtras });
    this.#known = within(world.clock, apiWaitMs, { result: this.#startWhenServed(), late: undefined });
    void this.#entries.synced.then(() => {
      this.#entries.subscribe(({ object }) => this.#follow(object.spec.reference));
      for (const [reference, { isCopy }] of images.tags()) if (isCopy) this.#follow(reference);
    });
  }

  /**
   * A new cluster serves the kind a moment after its start, and an informer would wait a second before it asks again.
   * Resolves when the names are known; while the kind is not served, there are none.
   */
  async #startWhenServed(delayMs = 20): Promise<void> {
    const { world, client } = this.#options;
    const answer = await client.list(clusterImages, { limit: 1 }).catch((error: unknown) => error);
    if (this.#isStopped) return;
    if (isReason(answer, "NotFound") && delayMs < apiWaitMs) {
      return void world.clock.after(delayMs, () => void this.#startWhenServed(delayMs * 1.5));
    }
    this.#entries.start();
    await this.#entries.synced;
  }

  stop(): void {
    this.#isStopped = true;
    this.#entries.stop();
  }

  /** `image` is written as a pod names it. */
  async stateOf(image: string): Promise<NameState> {
    await this.#known;
    const reference = fullName(image);
    return reference === undefined ? "other" : this.#stateOf(reference);
  }

  /** Copies the image of the cluster, or pulls from a registry if the name means none. Resolves with the image id. */
  async pull(...[image, options]: Parameters<ImageService["pull"]>): Promise<string> {
    const { images } = this.#options;
    if ((await this.stateOf(image)) === "other") return images.pull(image, options);
    const reference = fullName(image)!;
    await this.#names.run(reference, () => this.#copyIfMissing(reference));
    return images.tags().get(reference)?.id ?? images.pull(image, options);
  }

  /** `onLoaded` is called when a name of the cluster is new or means another image. Returns unsubscribe. */
  onLoaded(listener: () => void): () => void {
    return this.#entries.subscribe(({ type }) => type !== "deleted" && listener());
  }

  blob(digest: string): Blob | undefined {
    return this.#options.images.blob(digest);
  }

  /** `load` calls one of the methods of `OwnImages` that load images. */
  async publishing<Result>(load: (options: LoadOptions) => Promise<Result>): Promise<Loaded<Result>> {
    const warnings: string[] = [];
    const onLoaded = (image: OwnImage) =>
      this.#names.run(image.reference, async () => {
        await this.#publish(image).catch((error: unknown) => warnings.push(...this.#explain(image, error)));
        // A copy of the version before may have taken the name back meanwhile.
        if (this.#entryOf(image.reference)?.spec.id === image.id) await this.#copyIfMissing(image.reference);
      });
    return { result: await load({ onLoaded }), warnings };
  }

  /** Removes an image by name or id. Names that were loaded here end in the whole cluster. */
  async remove(image: string): Promise<void> {
    const { client, images, nodeName } = this.#options;
    const status = await images.status(image);
    if (status === undefined) throw new Error(`no image ${JSON.stringify(image)}`);
    const named = status.repoTags.filter((tag) => tag === fullName(image));
    for (const reference of named.length > 0 ? named : status.repoTags) {
      const { metadata, spec } = this.#entryOf(reference) ?? {};
      if (spec?.nodeName !== nodeName) continue;
      await client.delete(clusterImages, { name: metadata!.name! }).catch((error: unknown) => {
        if (!isReason(error, "NotFound")) throw error;
      });
    }
    await images.remove(image);
  }

  #entryOf(reference: string): ClusterImage | undefined {
    const entry = this.#entries.get(objectNameOf(reference, this.#options.images.architecture));
    return entry?.spec.reference === reference && !entry.metadata.deletionTimestamp ? entry : undefined;
  }

  #stateOf(reference: string): NameState {
    const entry = this.#entryOf(reference);
    return entry === undefined ? "other" : stateOf(entry, this.#options.images.tags().get(reference));
  }

  /** A node that has the name gets its new version at once, while the source is still there. Others wait for a pod. */
  #follow(reference: string): void {
    const { images, world } = this.#options;
    const work = async () => {
      const local = images.tags().get(reference);
      if (local?.isCopy && this.#entryOf(reference) === undefined) await images.remove(reference);
      else if (local !== undefined) await this.#copyIfMissing(reference);
    };
    this.#names.run(reference, work).catch((error: unknown) => {
      world.log.warn("an image is out of date; the next pod that needs it tries again", { reference, error });
    });
  }

  async #copyIfMissing(reference: string): Promise<void> {
    const { world, images, nodeName, nodes, connect } = this.#options;
    if (this.#stateOf(reference) !== "missing") return;
    const entry = this.#entryOf(reference)!;
    const shuffled = (await nodes())
      .map((node) => ({ node, rank: world.random.float() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node);
    const sources = peersOf(entry, shuffled, nodeName).map(connect);
    try {
      await images.copy(entry.spec, { sources, isOwn: entry.spec.nodeName === nodeName });
    } catch (error) {
      const what = `image ${reference} was loaded on node ${entry.spec.nodeName} and cannot be copied`;
      const advice = `If that node is gone, load the image again, or delete the ClusterImage ${entry.metadata.name}`;
      throw new RuntimeError("ImagePullFailed", `${what}: ${(error as Error).message}. ${advice}`, error);
    }
  }

  /** Resolves when the informer has the change, because until then the name would go back to the version before. */
  async #publish(image: OwnImage): Promise<void> {
    const { world } = this.#options;
    const seen = Promise.withResolvers<true>();
    let unsubscribe: (() => void) | undefined;
    const result = this.#entries.synced
      .then(() => this.#write(image))
      .then(({ metadata }) => {
        const check = () => {
          if (compareResourceVersions(this.#entries.resourceVersion, metadata.resourceVersion!) >= 0)
            seen.resolve(true);
        };
        unsubscribe = this.#entries.subscribe(check);
        return seen.promise;
      });
    const isDone = await within(world.clock, apiWaitMs, { result, late: false });
    unsubscribe?.();
    if (!isDone) throw new Error("the API server does not answer");
  }

  async #write(image: OwnImage): Promise<ClusterImage> {
    const { client, images, nodeName, nodeRole } = this.#options;
    const { architecture } = images;
    const name = objectNameOf(image.reference, architecture);
    const spec = { ...image, architecture, nodeName, nodeRole };
    for (let conflicts = 0; ; conflicts++) {
      try {
        const old = await client.get(clusterImages, { name }).catch((error: unknown) => {
          if (!isReason(error, "NotFound")) throw error;
        });
        if (!old) return await client.create(clusterImages, { metadata: { name }, spec });
        // Finalizers and owners that a worker has set must not stay with the image of a server.
        const { resourceVersion = "" } = old.metadata;
        return await client.update(clusterImages, { metadata: { name, resourceVersion }, spec });
      } catch (error) {
        if (conflicts === conflictsMax || !(isReason(error, "Conflict") || isReason(error, "AlreadyExists")))
          throw error;
      }
    }
  }

  #explain({ reference, id }: OwnImage, error: unknown): readonly string[] {
    const entry = this.#entryOf(reference);
    if (entry?.spec.id === id) return [];
    const why = `${(error as Error).message}. ${isReason(error, "Forbidden") ? "Load it on a server" : "Load it again"}`;
    if (this.#stateOf(reference) !== "missing") return [`${reference} is only on this node: ${why}`];
    return [`${reference} stays the image from node ${entry!.spec.nodeName}, also on this node: ${why}`];
  }
}

/** Workers write entries, too, and their labels and annotations must not fill the memory of all nodes. */
function withoutExtras({ metadata, spec }: ClusterImage): ClusterImage {
  const { name = "", uid = "", resourceVersion = "", deletionTimestamp } = metadata;
  return { metadata: { name, uid, resourceVersion, ...(deletionTimestamp ? { deletionTimestamp } : {}) }, spec };
}
