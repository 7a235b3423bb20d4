/** Publishes the images loaded on this node as ClusterImages, and copies images that were loaded on other nodes. */
import {
  type Client,
  compareResourceVersions,
  createInformer,
  undefinedIfNotFound,
  type Informer,
  type RunningInformer,
} from "#api/client/index.ts";
import {
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  digestReferenceOf,
  imageKeeperOf,
  imageNamespaceOf,
  imageRepositoryOf,
  isDigestReference,
  isReason,
  loadedAtAnnotation,
  nodeHasImage,
  pinnedDigestOf,
  unclaimedImagePrefix,
} from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { errorMessage, KeyedLock, raceTimeout, type World } from "#lib/base/index.ts";
import {
  type BlobSource,
  type ImageToSave,
  type LoadOptions,
  type LocalImage,
  type LocalImageService,
  normalizeImageName,
  type OnImageSkipped,
  type PushedImage,
  type StagedImage,
} from "#node/runtime/images/index.ts";
import { type ImageService, type ImageStatus, RuntimeError } from "#node/runtime/index.ts";
import {
  type ImagePeer,
  imagePeersOf,
  imageReplicaCount,
  type LocalImageState,
  localImageStateOf,
  peerAddressesOf,
  preferredReplicaNodes,
} from "./plan.ts";
import { ImageReplicator } from "./replicator.ts";
import { ImageScrubber } from "./scrubber.ts";
import { upsertClusterImage } from "./upsert-cluster-image.ts";

export interface ClusterImagesOptions {
  readonly world: World;
  /** Authenticates as the kubelet. */
  readonly client: Client;
  readonly nodeName: string;
  readonly nodeRole: "server" | "worker";
  readonly images: LocalImageService & ImageService;
  readonly nodes: Informer<Node>;
  readonly connect: (peer: ImagePeer) => BlobSource;
}

export interface ImageLoadResult<Result> {
  readonly result: Result;
  /** One warning for each name that could not be published to other nodes. */
  readonly warnings: readonly string[];
  /** A name does not have the effect that it should. A worker's image that is merely not shared is no failure. */
  readonly hasFailed?: boolean;
}

export interface LoadedImage extends Pick<LocalImage, "reference" | "id"> {
  /** The image was loaded on another node. */
  readonly isCopy: boolean;
}

export interface ListedImage extends ImageStatus {
  /** Nodes that store the original blobs of a loaded image. */
  readonly nodes: readonly string[];
}

type CopyOptions = Pick<Parameters<LocalImageService["copy"]>[1], "mustVerify">;

const manifestBytesMax = 1024 * 1024;

/** How long to wait for the API before continuing with the local images. */
const apiWaitMs = 10_000;

export interface FinishedPush extends Pick<PushedImage, "namespace"> {
  readonly entries: readonly ClusterImage[];
}

export class ClusterImages {
  readonly scrubber: ImageScrubber;
  readonly #options: ClusterImagesOptions;
  readonly #entries: RunningInformer<ClusterImage>;
  readonly #names = new KeyedLock();
  readonly #known: Promise<void>;
  /** Error messages by image name. */
  readonly #failedRemovals = new Map<string, string>();
  #replicator: ImageReplicator | undefined;
  /** By namespace. The key is undefined for a cluster-wide push. */
  readonly #staged = new Map<string | undefined, StagedImage>();
  #isStopped = false;

  constructor(options: ClusterImagesOptions) {
    this.#options = options;
    const { world, client, images, nodes } = options;
    this.#entries = createInformer({ world, client, resource: clusterImages, transform: withoutExtras });
    this.#known = raceTimeout(world.clock, apiWaitMs, { result: this.#startWhenServed(), late: undefined });
    void this.#entries.current.then(() => {
      this.#entries.subscribe(({ type, object: { metadata, spec } }) => {
        // Distinguish a real deletion from a ClusterImage that is merely missing after a relist. In the second case,
        // the object's resource version is older than the list's.
        const isDeleted = type === "deleted" && metadata.resourceVersion === this.#entries.resourceVersion;
        this.#follow(spec.reference, isDeleted || metadata.deletionTimestamp !== undefined);
        if (isDeleted && isDigestReference(spec.reference)) this.#dropUnpublishedTags(spec);
      });
      for (const [reference, { isCopy }] of images.tags())
        if (isCopy || endsWithEntry(reference)) this.#follow(reference, false);
    });
    void Promise.all([this.#entries.current, nodes.synced]).then(() => this.#startReplicator());
    this.scrubber = new ImageScrubber({
      world,
      images,
      repair: (name) => this.#names.run(name, () => this.#repair(name)),
    });
  }

  #startReplicator(): void {
    const { images } = this.#options;
    if (this.#isStopped) return;
    this.#replicator = new ImageReplicator({
      ...this.#options,
      images: () => this.#ownEntries(),
      holds: ({ spec }) => images.holds(spec),
      copy: ({ spec }) => this.#names.run(spec.reference, () => this.#keep(spec.reference)),
      isLeftover: ({ spec }) => images.isLeftover(spec.digest),
      onComplete: () => void images.removeLeftovers(unclaimedImagePrefix),
    });
  }

  /**
   * Starts the informer once the API server serves ClusterImages. This polls quickly, because a new cluster serves the
   * kind shortly after startup, whereas the informer would back off for a whole second. Returns when the image names
   * are known, or immediately while the kind is not served.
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
    this.#replicator?.stop();
    this.scrubber.stop();
    this.#entries.stop();
  }

  /** `image` is a reference as written in a pod spec. */
  async stateOf(image: string): Promise<LocalImageState> {
    await this.#known;
    const reference = normalizeImageName(image);
    return reference === undefined ? "other" : this.#stateOf(reference);
  }

  /** Returns the name under which nodes store the digest in `image`, or else `image` itself. */
  async tagOf(image: string): Promise<string> {
    return (await this.#entryByDigest(image))?.spec.reference ?? image;
  }

  /**
   * Returns whether image `id` really has the digest in the reference `image`. The ClusterImage is not trusted, so the
   * manifest is verified. The image is copied to this node first if necessary.
   */
  async hasDigestOf(image: string, id: string): Promise<boolean> {
    const entry = await this.#entryByDigest(image);
    if (entry?.spec.id !== id) return false;
    const { images } = this.#options;
    // The manifest was verified when the image was installed, so a blob that is damaged since then keeps no pod waiting.
    const local = images.tags().get(entry.spec.reference);
    const isProven = local?.id === id && local.digest === entry.spec.digest;
    if (!isProven && !(await images.holds(entry.spec)))
      await this.#names.run(entry.spec.reference, () => this.#copy(entry));
    return true;
  }

  /** `pushedDigest` is trusted, because the ClusterImageDigests admission plugin has verified it. */
  async #entryByDigest(image: string): Promise<ClusterImage | undefined> {
    if (!image.includes("@") || normalizeImageName(image) === undefined) return undefined;
    await this.#known;
    const [repository, digest] = normalizeImageName(image)!.split("@");
    const entries = this.#ownEntries().filter(
      ({ spec }) =>
        imageRepositoryOf(spec.reference) === repository &&
        (spec.digest === digest || (spec.nodeRole === "server" && pinnedDigestOf(spec) === digest)),
    );
    // Prefer a server's entry, and then a name that cannot move.
    const rankOf = ({ spec }: ClusterImage) =>
      (spec.nodeRole === "server" ? 0 : 2) + (isDigestReference(spec.reference) ? 0 : 1);
    return entries.sort((a, b) => rankOf(a) - rankOf(b))[0];
  }

  /** Lists the cluster's pushed images for this CPU architecture. Rejects until the informer has synced. */
  async pushed(): Promise<readonly Pick<LocalImage, "reference" | "digest">[]> {
    await this.#known;
    if (!this.#entries.hasSynced) throw new Error("the cluster's images are not known yet; try again");
    return this.#ownEntries().flatMap(({ spec: { reference, digest, pushedDigest } }) =>
      pushedDigest ? [{ reference, digest }] : [],
    );
  }

  #ownEntries(): readonly ClusterImage[] {
    return [...this.#entries.list()].filter((entry) => this.#entryOf(entry.spec.reference) === entry);
  }

  /**
   * Copies the image from a peer if it is a cluster image, and otherwise pulls it from its registry. Returns the image
   * ID.
   */
  async pull(...[image, options]: Parameters<ImageService["pull"]>): Promise<string> {
    const { images } = this.#options;
    if ((await this.stateOf(image)) === "other") return images.pull(image, options);
    const reference = normalizeImageName(image)!;
    await this.#names.run(reference, () =>
      options.mustVerify ? this.#copyUnlessIntact(reference) : this.#copyIfMissing(reference),
    );
    return images.tags().get(reference)?.id ?? images.pull(image, options);
  }

  /** Calls `listener` when a ClusterImage is added or changed. Returns a function that unsubscribes. */
  onLoaded(listener: () => void): () => void {
    return this.#entries.subscribe(({ type }) => type !== "deleted" && listener());
  }

  blob(digest: string): Blob | undefined {
    return this.#options.images.blob(digest);
  }

  /** Lists this node's images, plus loaded images that only other nodes have. Does not wait for the API. */
  async list(): Promise<readonly ListedImage[]> {
    const { images, nodeName, nodes } = this.#options;
    const local = await images.list();
    const tags = images.tags();
    const others = [...nodes.list()].filter(({ metadata }) => metadata.name !== nodeName);
    const entries = Map.groupBy(this.#entries.list(), ({ spec }) => spec.id);
    const otherHoldersOf = (id: string) =>
      others
        .filter((node) => entries.get(id)?.some((each) => nodeHasImage(node, each)))
        .map((node) => node.metadata.name);
    const here = local.map((image) => {
      const own = image.repoTags.some((tag) => tags.get(tag)?.isLoaded) ? [nodeName] : [];
      return { ...image, nodes: [...own, ...otherHoldersOf(image.id)].sort() };
    });
    const elsewhere = [...entries].filter(([id]) => !local.some((image) => image.id === id));
    const there = elsewhere.map(([id, named]) => {
      const repoTags = named.map(({ spec }) => spec.reference);
      const { sizeBytes } = named[0].spec;
      return { id, repoTags, repoDigests: [], sizeBytes, pinned: false, user: "", nodes: otherHoldersOf(id).sort() };
    });
    return [...here, ...there].map((image) => ({
      ...image,
      repoTags: image.repoTags.filter((name) => !isDigestReference(name)),
      repoDigests: [...new Set([...image.repoDigests, ...image.repoTags.filter(isDigestReference)])],
    }));
  }

  /** Lists the names whose original blobs are on this node. Works without the API. */
  loaded(): readonly LoadedImage[] {
    const all = [...this.#options.images.tags()].flatMap(([reference, { id, isCopy, isLoaded, digest }]) =>
      isLoaded && digest !== undefined ? [{ reference, id, isCopy }] : [],
    );
    const tagged = new Set(all.filter(({ reference }) => !isDigestReference(reference)).map(({ id }) => id));
    return all.filter(({ reference, id }) => !isDigestReference(reference) || !tagged.has(id));
  }

  /**
   * Streams images as one archive for `agent image load` or `docker load`.
   *
   * @param wanted names or IDs, possibly of images on other nodes. Defaults to everything in `loaded()`, which needs
   *   neither the API nor other nodes.
   */
  async *archive(wanted?: readonly string[]): AsyncIterable<Uint8Array> {
    const { images } = this.#options;
    const found: ImageToSave[] = [];
    if (wanted === undefined) found.push(...this.loaded().map(({ reference }) => this.#localToSave(reference)));
    else for (const image of wanted) found.push(...(await this.#toSave(image)));
    yield* images.archive(found.flatMap((image) => [image, ...this.#byDigest(image)]));
  }

  /** containerd finds the image of a pod that names a digest only if the archive has that name too. */
  #byDigest(image: ImageToSave): readonly ImageToSave[] {
    const spec = this.#entryOf(image.reference)?.spec;
    return spec?.digest === image.digest ? [{ ...image, reference: digestReferenceOf(spec) }] : [];
  }

  /**
   * Like `archive`, but skips unusable images. For backups: a worker's bad ClusterImage must not fail the whole
   * archive.
   */
  async *archiveUsable(references: readonly string[], onSkipped: OnImageSkipped): AsyncIterable<Uint8Array> {
    const found: ImageToSave[] = [];
    for (const reference of references) {
      try {
        if (normalizeImageName(reference) !== reference) throw new Error("its name is malformed");
        found.push(...(await this.#toSave(reference)));
      } catch (error) {
        onSkipped({ reference, reason: errorMessage(error) });
      }
    }
    yield* this.#options.images.archive(found, onSkipped);
  }

  async #toSave(image: string): Promise<readonly ImageToSave[]> {
    const { images, nodes, world } = this.#options;
    await this.#known;
    await raceTimeout(world.clock, apiWaitMs, { result: nodes.synced, late: undefined });
    const reference = normalizeImageName(image) ?? image;
    const ofCluster = (entry: ClusterImage) => ({ ...entry.spec, sources: this.#sourcesOf(entry) });
    if (this.#stateOf(reference) !== "other") return [ofCluster(this.#entryOf(reference)!)];
    const status = await images.status(image);
    if (status === undefined) {
      // The image may be for another architecture, or be specified by ID.
      const isId = (id: string) => /^(sha256:)?[0-9a-f]{12,}$/.test(image) && id.includes(image);
      const entry = [...this.#entries.list()].find(({ spec }) => spec.reference === reference || isId(spec.id));
      if (entry !== undefined) return [ofCluster(entry)];
      throw new Error(`no image ${JSON.stringify(image)}; "agent image list" shows the names`);
    }
    const names = status.repoTags.includes(reference) ? [reference] : preferTags(status.repoTags);
    if (names.length > 0 && images.tags().get(names[0]!)?.digest) return names.map((name) => this.#localToSave(name));
    throw new Error(`${image} was not loaded, so no node has its original files; save it from its registry`);
  }

  #localToSave(reference: string): ImageToSave {
    const local = this.#options.images.tags().get(reference)!;
    const entry = this.#entryOf(reference);
    // One image ID can have several manifests.
    const isPublished = entry?.spec.id === local.id && this.blob(entry.spec.digest) !== undefined;
    return isPublished
      ? { ...entry.spec, sources: this.#sourcesOf(entry) }
      : { reference, digest: local.digest!, sources: [] };
  }

  /**
   * Returns whether this node must keep its copy of an image that another node loaded. The copy is needed unless enough
   * peers confirm right now that they have the image. The peers' published reports are not enough, because reports go
   * stale while the API is down.
   */
  async isNeeded({ repoTags }: ImageStatus): Promise<boolean> {
    const { images, nodes, nodeName, connect } = this.#options;
    const tags = images.tags();
    for (const reference of repoTags) {
      if (tags.get(reference)?.isCopy && (this.#entries.isStale || !this.#entries.hasSynced || !nodes.hasSynced))
        return true;
      const entry = this.#entryOf(reference);
      if (entry === undefined || entry.spec.nodeName === nodeName || this.#stateOf(reference) === "other") continue;
      const peers = preferredReplicaNodes(entry, [...nodes.list()], nodeName)
        .slice(0, imageReplicaCount)
        .flatMap(peerAddressesOf);
      const ask = async (peer: ImagePeer) => (await connect(peer).open(entry.spec.digest, manifestBytesMax)).cancel();
      const answers = await Promise.allSettled(peers.map(ask));
      if (answers.filter(({ status }) => status === "fulfilled").length < imageReplicaCount) return true;
    }
    return false;
  }

  /** Runs `load`, which calls one of the loading methods of `LocalImageService`, and publishes each loaded image. */
  async publishing<Result>(
    load: (options: LoadOptions) => Promise<Result>,
    { isRestore = false } = {},
  ): Promise<ImageLoadResult<Result>> {
    const warnings: string[] = [];
    let hasFailed: true | undefined;
    const onLoaded = (image: LocalImage) =>
      this.#names.run(image.reference, async () => {
        const entry = await this.#publish(image, isRestore).catch((error: unknown) => {
          const reasons = this.#explain(image, error);
          const isLocalByDesign = isReason(error, "Forbidden") && this.#stateOf(image.reference) !== "missing";
          if (reasons.length > 0 && !isLocalByDesign) hasFailed = true;
          warnings.push(...reasons);
        });
        if (entry && !isDigestReference(image.reference)) {
          await this.#retainDigest(entry).catch((error: unknown) => {
            if (!isReason(error, "Forbidden")) hasFailed = true;
            warnings.push(
              `${image.reference} cannot be kept for rollbacks: ${errorMessage(error)}. Load it again on a server`,
            );
          });
        }
        // A concurrent copy of the previous version may have reclaimed the name.
        if (this.#entryOf(image.reference)?.spec.id === image.id) await this.#copyIfMissing(image.reference);
      });
    const result = await load({ onLoaded });
    this.#replicator?.check();
    return { result, warnings, hasFailed };
  }

  /** Gives a newly published image a second name, by digest, which keeps the image after its tag has moved. */
  #retainDigest({ metadata: { annotations = {} }, spec }: ClusterImage): Promise<void> {
    const reference = digestReferenceOf(spec);
    const write = () => upsertClusterImage(this.#options.client, { annotations, spec: { ...spec, reference } });
    return this.#names.run(reference, async () => this.#copy(await this.#writeAndObserve(write)));
  }

  /**
   * Stages a push, for which the registry then writes ClusterImages as the pushing user. Each namespace stages one
   * push at a time. Returns the unpacked size of each layer.
   */
  async stage(image: PushedImage): Promise<readonly number[]> {
    this.#unstage(image.namespace);
    const staged = await this.#options.images.stage(image);
    this.#staged.set(image.namespace, staged);
    return staged.unpackedBytes;
  }

  /** Tags the staged image with the names in `entries`, which is empty if the API server rejected the push. */
  async finishPush({ entries, namespace }: FinishedPush): Promise<void> {
    try {
      for (const { metadata, spec } of entries) {
        if (!(await this.#untilSeen(metadata.resourceVersion!))) throw new Error("the API server does not answer");
        await this.#names.run(spec.reference, async () => {
          const entry = this.#entryOf(spec.reference);
          if (entry?.spec.digest === spec.digest) await this.#copy(entry);
        });
      }
      const staged = this.#staged.get(namespace);
      if (staged) await this.#dropUnusedBlobs(staged.id);
    } finally {
      this.#unstage(namespace);
      this.#replicator?.check();
    }
  }

  /**
   * One image ID can be pushed with any number of differently compressed layers. Those of a removed or rejected push
   * no longer count toward the namespace's quota, so they must not stay on disk.
   */
  async #dropUnusedBlobs(id: string): Promise<void> {
    const { images, world } = this.#options;
    const names = [...images.tags()].flatMap(([name, tag]) => (tag.id === id && tag.isLoaded ? name : []));
    const specs = names.map((name) => this.#entryOf(name)?.spec);
    if (!specs.every((spec) => spec?.id === id && spec.nodeRole === "server")) return;
    await images
      .keepOnlyManifests(
        id,
        specs.map((spec) => spec!.digest),
      )
      .catch((error: unknown) => world.log.warn("failed to remove the unused files of an image", { id, error }));
  }

  #unstage(namespace: string | undefined): void {
    this.#staged.get(namespace)?.[Symbol.dispose]();
    this.#staged.delete(namespace);
  }

  /**
   * Removes a name from this node after its ClusterImage was deleted. Does nothing if the ClusterImage has been
   * recreated.
   */
  async removeEnded(reference: string): Promise<void> {
    if (!(await this.#untilEntries(() => this.#entryOf(reference) === undefined))) return;
    await this.#names.run(reference, () => this.#options.images.remove(reference));
    this.#replicator?.check();
  }

  /**
   * Removes an image by name or ID. Names that were loaded on this node are removed from the whole cluster. Removing a
   * tagged image keeps its digest, which releases may need.
   */
  async remove(image: string): Promise<void> {
    const { client, images, nodeName } = this.#options;
    await this.#known;
    const status = await images.status(image);
    const reference = normalizeImageName(image) ?? image;
    if (status === undefined) {
      const entry = this.#entryOf(reference);
      throw new Error(entry ? `${image} is not on this node. ${howToEnd(entry)}` : `no image ${JSON.stringify(image)}`);
    }
    const isName = [...status.repoTags, ...status.repoDigests].includes(reference);
    const repoTags = isName ? status.repoTags.filter((tag) => tag === reference) : preferTags(status.repoTags);
    const entries = repoTags.flatMap((tag) => this.#entryOf(tag) ?? []);
    const foreign = entries.find(({ spec }) => spec.nodeName !== nodeName);
    if (await this.isNeeded({ ...status, repoTags })) {
      const advice = foreign ? howToEnd(foreign) : "Try again when the API is reachable";
      throw new Error(
        `cannot remove the copy of ${image} from this node, because too few other nodes have one. ${advice}`,
      );
    }
    for (const { metadata, spec } of entries.filter((entry) => entry.spec.nodeName === nodeName)) {
      await undefinedIfNotFound(client.delete(clusterImages, { name: metadata.name }));
      // While the informer still has the entry, this node would fetch the image again.
      await this.#untilEntries(() => this.#entryOf(spec.reference)?.metadata.uid !== metadata.uid);
    }
    const digests = status.repoTags.filter((name) => isDigestReference(name) && !repoTags.includes(name));
    for (const name of isName || digests.length === 0 ? [image] : repoTags)
      await this.#names.run(normalizeImageName(name) ?? name, () => images.remove(name));
    this.#replicator?.check();
  }

  /** Waits until `condition` holds for the informer's cache. Returns false on timeout. */
  async #untilEntries(condition: () => boolean): Promise<boolean> {
    const seen = Promise.withResolvers<true>();
    const check = () => {
      if (condition()) seen.resolve(true);
    };
    const unsubscribe = this.#entries.subscribe(check);
    check();
    return raceTimeout(this.#options.world.clock, apiWaitMs, { result: seen.promise, late: false }).finally(
      unsubscribe,
    );
  }

  #untilSeen(resourceVersion: string): Promise<boolean> {
    return this.#untilEntries(() => compareResourceVersions(this.#entries.resourceVersion, resourceVersion) >= 0);
  }

  #entryOf(reference: string): ClusterImage | undefined {
    const entry = this.#entries.get(clusterImageNameOf(reference, this.#options.images.architecture));
    // A copy verifies only the manifest digest, so a worker's entry with any other digest in its name is ignored.
    if (entry?.spec.nodeRole === "worker" && pinnedDigestOf(entry.spec) !== entry.spec.digest) return undefined;
    return entry?.spec.reference === reference && !entry.metadata.deletionTimestamp ? entry : undefined;
  }

  #stateOf(reference: string): LocalImageState {
    const entry = this.#entryOf(reference);
    return entry === undefined ? "other" : localImageStateOf(entry, this.#options.images.tags().get(reference));
  }

  /**
   * Applies a ClusterImage change to the local tag. A new version is fetched right away, while its source is still
   * available.
   */
  #follow(reference: string, isDeleted: boolean): void {
    const { images, world } = this.#options;
    const work = async () => {
      const local = images.tags().get(reference);
      if (local === undefined) return;
      const isKept = !local.isCopy && !endsWithEntry(reference);
      if (isKept || this.#entryOf(reference) !== undefined) return this.#copyIfMissing(reference);
      if (isDeleted) return this.#removeOrReport(reference);
      // A tag keeps the image, or becomes its unclaimed name.
      if (isDigestReference(reference) && !this.loaded().some((each) => each.reference === reference))
        return this.#removeOrReport(reference);
      if (reference.startsWith(unclaimedImagePrefix)) return;
      // The store may have been restored from an older backup, and this copy may be the last one.
      const name =
        unclaimedImagePrefix + reference.replace(/^[^/]*/, (host) => host.toLowerCase().replace(/\W+/g, "-"));
      images.renameCopy(reference, name);
      world.log.warn("renamed the copy of a loaded image that the cluster no longer knows", { reference, name });
    };
    const id = imageNamespaceOf(reference) && images.tags().get(reference)?.id;
    void this.#afterHandOver(reference, work)
      .then(() => (id ? this.#dropUnusedBlobs(id) : undefined))
      .catch((error: unknown) => {
        world.log.warn("failed to update an image, will retry when a pod needs it", { reference, error });
      })
      .then(() => this.#replicator?.check());
  }

  /**
   * Runs `work`, which may remove the name, under its lock. Deleting or undeleting a namespace renames its images, and
   * the new names must hold the files first.
   */
  #afterHandOver(reference: string, work: () => Promise<void>): Promise<void> {
    const isKept = (name: string) => imageKeeperOf(name) !== undefined;
    const id = imageNamespaceOf(reference) && !this.has(reference) && this.#options.images.tags().get(reference)?.id;
    const handOvers = (id ? this.#ownEntries() : [])
      .filter(({ spec }) => spec.id === id && imageNamespaceOf(spec.reference))
      .filter(({ spec }) => isKept(spec.reference) !== isKept(reference))
      .map(({ spec }) => this.#names.run(spec.reference, () => this.#copyIfMissing(spec.reference)));
    const run = () => this.#names.run(reference, work);
    return handOvers.length === 0 ? run() : Promise.all(handOvers).then(run);
  }

  /** The node that loaded an image keeps a tag whose ClusterImage was deleted, but only until the image is collected. */
  #dropUnpublishedTags({ reference, id, nodeName, nodeRole }: ClusterImage["spec"]): void {
    const { images, world } = this.#options;
    // A worker must not be able to remove another node's images.
    if (nodeRole === "worker" && nodeName !== this.#options.nodeName) return;
    for (const tag of images.tags().keys()) {
      if (imageRepositoryOf(tag) !== imageRepositoryOf(reference)) continue;
      const drop = async () => {
        const local = images.tags().get(tag);
        if (local?.id === id && local.isLoaded && !this.has(tag)) await this.#removeOrReport(tag);
      };
      void this.#afterHandOver(tag, drop).catch((error: unknown) =>
        world.log.warn("failed to remove an image", { tag, error }),
      );
    }
  }

  async #removeOrReport(name: string): Promise<void> {
    try {
      await this.#options.images.remove(name);
    } catch (error) {
      this.#failedRemovals.set(name, errorMessage(error));
      throw error;
    }
  }

  /** Describes the background removals that have failed, until the image is gone or is loaded again. */
  removalFailures(): readonly string[] {
    const { images } = this.#options;
    for (const name of this.#failedRemovals.keys())
      if (this.has(name) || !images.tags().has(name)) this.#failedRemovals.delete(name);
    const failures = Array.from(
      this.#failedRemovals,
      ([name, reason]) =>
        `failed to remove an image: ${reason}; fix the cause, and run "agent image rm --force ${name}"`,
    );
    return [...failures, ...images.removalFailures()];
  }

  async #copyIfMissing(reference: string): Promise<void> {
    if (this.#stateOf(reference) === "missing") await this.#copyOrExplain(this.#entryOf(reference)!);
  }

  /** Unpacks damaged layers again from the image's blobs, and fetches damaged blobs from other nodes. */
  async #repair(name: string): Promise<void> {
    const { images } = this.#options;
    const local = images.tags().get(name);
    if (local?.digest === undefined) return;
    const entries = this.#ownEntries().filter(
      ({ spec }) => images.tags().get(spec.reference)?.id === spec.id && spec.id === local.id,
    );
    const sources = entries.slice(0, 1).flatMap((entry) => this.#sourcesOf(entry));
    // One image ID can have several manifests.
    for (const digest of new Set([...entries.map(({ spec }) => spec.digest), local.digest]))
      await images.repair(digest, sources);
    this.#replicator?.check();
  }

  async #copyUnlessIntact(reference: string): Promise<void> {
    const { damaged } = await this.#options.images.verify({ reference });
    const state = this.#stateOf(reference);
    if (state === "other" || (state === "present" && damaged.length === 0)) return;
    await this.#copyOrExplain(this.#entryOf(reference)!, { mustVerify: true });
  }

  async #copyOrExplain(entry: ClusterImage, options: CopyOptions = {}): Promise<void> {
    const { reference, nodeName } = entry.spec;
    try {
      await this.#copy(entry, options);
    } catch (error) {
      const isOwn = nodeName === this.#options.nodeName;
      const what = isOwn
        ? `image ${reference} was loaded on this node, but its files are lost or damaged, and cannot be copied`
        : `image ${reference} was loaded on node ${nodeName} and cannot be copied`;
      const advice = `${isOwn ? "Load" : "If that node is gone, load"} the image again, or delete the ClusterImage ${entry.metadata.name}`;
      throw new RuntimeError("ImagePullFailed", `${what}: ${errorMessage(error)}. ${advice}`, error);
    }
    this.#replicator?.check();
  }

  /** Stores a replica. Fetches the original blobs even if the image can already run here. */
  async #keep(reference: string): Promise<void> {
    const { images } = this.#options;
    const entry = this.#entryOf(reference);
    if (entry === undefined || (await images.holds(entry.spec))) return;
    if (this.#stateOf(reference) === "other") throw new Error("it has another image of this name");
    await this.#copy(entry);
  }

  async #copy(entry: ClusterImage, options: CopyOptions = {}): Promise<void> {
    const { images, nodeName, nodes } = this.#options;
    await nodes.synced;
    const local = images.tags().get(entry.spec.reference);
    const wasLoadedHere = local?.id === entry.spec.id && local.isLoaded && !local.isCopy;
    const isOwn = wasLoadedHere || entry.spec.nodeName === nodeName;
    const namespace = imageNamespaceOf(entry.spec.reference);
    await images.copy(entry.spec, { sources: this.#sourcesOf(entry), isOwn, namespace, ...options });
    if (local === undefined || namespace === undefined) return;
    await this.#dropUnusedBlobs(local.id);
    // Without a name, the previous version would have no owner, and any pod could run it by ID.
    const previous = await images.status(local.id);
    if (previous?.repoTags.length === 0 && previous.repoDigests.length === 0) await images.remove(local.id);
  }

  #sourcesOf(entry: ClusterImage): BlobSource[] {
    const { world, nodeName, nodes, connect } = this.#options;
    const shuffled = [...nodes.list()]
      .map((node) => ({ node, rank: world.random.float() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node);
    return imagePeersOf(entry, shuffled, nodeName).map(connect);
  }

  /**
   * Waits until the informer has seen the write. Until then, the name would revert to the previous version of the
   * image.
   */
  async #writeAndObserve(write: () => Promise<ClusterImage>): Promise<ClusterImage> {
    const { world } = this.#options;
    const result = this.#entries.synced
      .then(write)
      .then(async (entry) => ((await this.#untilSeen(entry.metadata.resourceVersion!)) ? entry : undefined));
    const entry = await raceTimeout(world.clock, apiWaitMs, { result, late: undefined });
    if (entry === undefined) throw new Error("the API server does not answer");
    return entry;
  }

  #publish(image: LocalImage, isRestore: boolean): Promise<ClusterImage> {
    const { world, client, images, nodeName, nodeRole } = this.#options;
    const spec = { ...image, architecture: images.architecture, nodeName, nodeRole };
    const name = clusterImageNameOf(spec.reference, spec.architecture);
    const annotations = { [loadedAtAnnotation]: new Date(world.clock.now()).toISOString() };
    return this.#writeAndObserve(async () => {
      const old = isRestore ? await undefinedIfNotFound(client.get(clusterImages, { name })) : undefined;
      if (old?.spec.digest !== spec.digest) {
        // A backup may hold the image with another manifest. The registry then serves that one.
        const isPushed = old?.spec.id === spec.id && old.spec.pushedDigest !== undefined;
        return upsertClusterImage(client, {
          spec: isPushed ? { ...spec, pushedDigest: spec.digest } : spec,
          annotations,
        });
      }
      // A restore is not a new load, so the image keeps its time and the digest under which it was pushed.
      return upsertClusterImage(client, {
        spec: { ...old.spec, ...spec },
        annotations: old.metadata.annotations ?? {},
      });
    });
  }

  /** Reports whether the cluster has an image of this fully qualified name. */
  has(reference: string): boolean {
    return this.#entryOf(reference) !== undefined;
  }

  #explain({ reference, id }: LocalImage, error: unknown): readonly string[] {
    const entry = this.#entryOf(reference);
    if (entry?.spec.id === id) return [];
    const why = `${errorMessage(error)}. ${isReason(error, "Forbidden") ? "Load it on a server" : "Load it again"}`;
    if (this.#stateOf(reference) !== "missing") return [`${reference} is only on this node: ${why}`];
    return [`${reference} still refers to the image from node ${entry!.spec.nodeName}, on this node too: ${why}`];
  }
}

/** Reports whether even the node that loaded an image drops this name when its ClusterImage is deleted. */
const endsWithEntry = (reference: string): boolean =>
  isDigestReference(reference) || imageNamespaceOf(reference) !== undefined;

const preferTags = (names: readonly string[]): readonly string[] =>
  names.every(isDigestReference) ? names : names.filter((name) => !isDigestReference(name));

const howToEnd = ({ metadata }: ClusterImage): string =>
  `To remove the image from all nodes, run "agent delete clusterimage ${metadata.name}"`;

/** Drops labels and annotations. Workers write entries too, and must not be able to exhaust every node's memory. */
function withoutExtras({ metadata, spec }: ClusterImage): ClusterImage {
  const { name = "", uid = "", resourceVersion = "", deletionTimestamp } = metadata;
  return { metadata: { name, uid, resourceVersion, ...(deletionTimestamp ? { deletionTimestamp } : {}) }, spec };
}
