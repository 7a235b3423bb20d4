/** Pulls, loads, builds and copies images into the store. */
import { dirname, join } from "node:path";
import {
  checkNotNodeLocal,
  type DiskGuard,
  type DiskReserve,
  errorMessage,
  KeyedLock,
  type HostResolver,
  SharedCalls,
  type World,
} from "#lib/base/index.ts";
import { createDiskGuard, lookupAddresses } from "#lib/base/io.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import type { ImageProcessConfig } from "../embedded/process-spec.ts";
import type { DirectoryAttributes } from "../embedded/records.ts";
import {
  type ImageService,
  type ImageStatus,
  type Mount,
  type PullGuard,
  type PullOptions,
  RuntimeError,
} from "../types.ts";
import { type ImageToWrite, writeArchive } from "./archive-writer.ts";
import { type ArchivedImage, ImageArchive } from "./archive.ts";
import { type BlobDescriptor, type BlobLease, BlobStore } from "./blobs.ts";
import { agentRootfsTar } from "./build-self.ts";
import { digestOf } from "./digest.ts";
import { defaultMinTransferRate, type MinTransferRate } from "./download.ts";
import { populateVolume } from "./populate-volume.ts";
import { LayeredRootfs } from "./layered-rootfs.ts";
import { LayerInstaller } from "./layers.ts";
import {
  choosePlatform,
  type Descriptor,
  digestMismatch,
  formatManifest,
  type ImageManifest,
  mediaTypeOfLayer,
  type ParsedManifest,
  parseImageConfig,
  parseManifest,
  type Platform,
} from "./manifest.ts";
import type {
  BlobSource,
  ImageDamage,
  ImageToSave,
  ImageVerification,
  ImportOptions,
  LoadOptions,
  LocalImageService,
  OnImageSkipped,
  PushedImage,
  StagedImage,
  TaggedImage,
} from "./local-images.ts";
import {
  formatReference,
  type ImageReference,
  localRegistry,
  normalizeImageName,
  parseReference,
  referenceName,
} from "./reference.ts";
import {
  registryEndpointsOf,
  isConfiguredRegistry,
  noRegistries,
  type Registries,
  registrySettingsOf,
} from "./registries.ts";
import { RegistryClient } from "./registry.ts";
import { type ImageRecord, ImageStore, loadedTagsOf, imageStatusOf } from "./store.ts";
import { Unpacker } from "./unpacker.ts";
import { ImageVerifier } from "./verifier.ts";

export interface EmbeddedImagesOptions {
  readonly world: World;
  readonly directory: string;
  readonly agentCommand: readonly string[];
  /** Returns the layers of existing containers. */
  readonly layersInUse: () => ReadonlySet<number>;
  readonly repairs?: RepairLog | undefined;
  /** Called for each pull. Defaults to no mirrors and no settings. */
  readonly registries?: (() => Registries | Promise<Registries>) | undefined;
  /** Returns the free space that every write must leave. */
  readonly diskReserves?: (() => readonly DiskReserve[]) | undefined;
  /** The minimum transfer rate of a registry. */
  readonly pace?: MinTransferRate;
  /** Defaults to the host's resolver. */
  readonly lookup?: HostResolver;
}

export type EmbeddedImages = ImageService & LocalImageService;

export interface ResolvedImage {
  readonly id: string;
  readonly repoDigests: readonly string[];
  readonly layers: readonly number[];
  readonly process: ImageProcessConfig;
  readonly directories?: readonly DirectoryAttributes[];
}

/** Matches the names for which the API's `imageNamespaceOf` returns a namespace. */
const namespaceImagePattern = /^kubun\.local\/(unclaimed\/kubun-local\/)?ns\//;
const selfReference = `${localRegistry}/agent:latest`;
/** A hostile registry must not be able to redirect even an administrator's pull to loopback. */
const administratorsGuard: PullGuard = { check: checkNotNodeLocal, trustsRegistry: true };
const documentBytesMax = 8 * 1024 * 1024;

interface Naming extends Pick<PushedImage, "unpackedBytesMax" | "namespace"> {
  readonly repoTags: readonly string[];
  readonly isCopy: boolean;
  /** Whether the layer blobs have yet to be verified by unpacking them. */
  readonly mustProveLayers: boolean;
  readonly mustVerify?: boolean | undefined;
}

export class EmbeddedImageService implements EmbeddedImages {
  readonly architecture = hostPlatform().architecture;
  readonly #options: EmbeddedImagesOptions;
  readonly #store: ImageStore;
  readonly #blobs: BlobStore;
  readonly #layers: LayerInstaller;
  readonly #unpacker: Unpacker;
  readonly #verifier: ImageVerifier;
  readonly #volumes = new KeyedLock();
  readonly #pulls = new SharedCalls<string>();
  #leftoverRemoval: Promise<void> | undefined;
  #leftoverFailure: string | undefined;

  constructor(options: EmbeddedImagesOptions) {
    this.#options = options;
    const { world, directory, layersInUse, repairs } = options;
    this.#store = new ImageStore({ world, directory, inUse: layersInUse, repairs });
    this.#blobs = new BlobStore(join(directory, "blobs"), this.#store, repairs, () => this.#newGuard());
    this.#unpacker = new Unpacker(options.agentCommand, options.diskReserves ?? (() => []));
    this.#layers = new LayerInstaller(this.#store, this.#unpacker);
    this.#verifier = new ImageVerifier({
      random: world.random,
      store: this.#store,
      blobs: this.#blobs,
      layers: this.#layers,
      layersInUse,
    });
  }

  #newGuard(path = this.#options.directory): DiskGuard {
    return createDiskGuard(path, this.#options.diskReserves?.() ?? []);
  }

  start(): void {
    this.#store.load();
    this.#blobs.start();
  }

  /** Finds the image for a new container, by any name or id that the API may show. */
  find(reference: string): ResolvedImage | undefined {
    const image = this.#find(reference);
    this.#store.checkPresence(image?.layers ?? []);
    return image;
  }

  readFile(image: Pick<ResolvedImage, "layers">, path: string): string {
    return this.#store.readFile(image.layers, path);
  }

  /** Implements `Mount.isFilledFromImage`. Throws `CreateFailed`. */
  async fill(
    { layers, directories = [] }: ResolvedImage,
    { hostPath, containerPath: path }: Mount,
    namespace: string,
  ): Promise<void> {
    const root = new LayeredRootfs(layers.toReversed().map((number) => this.#store.layerPath(number)));
    const unpin = this.#store.pin(layers);
    try {
      await this.#volumes.run(hostPath, () =>
        populateVolume(
          hostPath,
          { root, directories, path, namespace },
          this.#unpacker,
          this.#newGuard(dirname(hostPath)),
        ),
      );
    } catch (error) {
      const message = `failed to copy the image's files to the volume at ${path}: ${errorMessage(error)}`;
      throw new RuntimeError("CreateFailed", message, error);
    } finally {
      unpin();
    }
  }

  /** Removes layers that only removed containers used. */
  collect(): void {
    this.#store.collect();
  }

  async status(reference: string): Promise<ImageStatus | undefined> {
    const image = this.#find(reference);
    return image && imageStatusOf(image);
  }

  async list(): Promise<readonly ImageStatus[]> {
    return this.#store.list().map(imageStatusOf);
  }

  async remove(reference: string): Promise<void> {
    const byId = this.#store.findById(reference);
    if (byId) this.#store.remove(byId.id);
    else {
      const name = formatReference(parseReference(reference));
      const image = this.#store.findByName(name);
      if (image) this.#store.untag(image.id, name);
    }
    this.#blobs.collect();
    await this.#store.deleted();
  }

  verify({ reference, timeMsMax, rest }: Parameters<LocalImageService["verify"]>[0]): Promise<ImageVerification> {
    const images = this.#store.list().filter((image) => reference === undefined || image === this.#find(reference));
    const signal = timeMsMax === undefined ? undefined : AbortSignal.timeout(timeMsMax);
    return this.#verifier.verify(images, { signal, rest });
  }

  findDamage(): ImageDamage {
    return this.#verifier.findDamage(this.#store.list());
  }

  async repair(digest: string, sources: BlobSource[]): Promise<void> {
    using lease = this.#blobs.lease();
    await this.#fetchBlobs(lease, digest, sources, new Set());
    await this.#installBlobs(digest, { repoTags: [], isCopy: false, mustProveLayers: true });
  }

  removalFailures(): readonly string[] {
    return [...this.#store.removalFailures(), ...(this.#leftoverFailure ? [this.#leftoverFailure] : [])];
  }

  #find(reference: string): ImageRecord | undefined {
    return this.#store.findById(reference) ?? this.#store.findByName(formatReference(parseReference(reference)));
  }

  /**
   * Concurrent pulls of one name for one namespace share a download. The download is aborted only when all of those pulls are aborted.
   */
  async pull(text: string, options: PullOptions): Promise<string> {
    const reference = parseReference(text);
    const { auth, signal, namespace, guard = administratorsGuard, mustVerify = false } = options;
    signal?.throwIfAborted();
    if (reference.registry === localRegistry) return this.#localOnly(reference);
    // A pull would move the tag away from a loaded image, whose blobs would then be removed.
    const tagged = this.tags().get(formatReference(reference));
    if (tagged?.isLoaded) return tagged.id;
    // Credentials are part of the key: a pod without access must not get the image through the pull of another pod.
    const key = JSON.stringify([
      formatReference(reference),
      auth?.username,
      auth?.password,
      guard.trustsRegistry,
      mustVerify,
      namespace,
    ]);
    return this.#pulls.run(key, signal, (shared) => this.#pull(reference, { ...options, guard, signal: shared }));
  }

  /**
   * Returns the local image. `kubun.local` is not a registry, so nothing is pulled even with `imagePullPolicy: Always`.
   */
  #localOnly(reference: ImageReference): string {
    const name = formatReference(reference);
    const image = this.#store.findByName(name);
    if (image) return image.id;
    throw new RuntimeError(
      "ImageNotFound",
      `image ${name} is not on any node, and ${localRegistry} is not a registry: load, import or build it first`,
    );
  }

  async #pull(
    reference: ImageReference,
    { auth, guard, ...options }: PullOptions & Required<Pick<PullOptions, "guard" | "signal">>,
  ): Promise<string> {
    const { signal } = options;
    const { world, pace = defaultMinTransferRate, lookup = lookupAddresses } = this.#options;
    const registries = (await this.#options.registries?.()) ?? noRegistries;
    const tlsOf = (host: string) => registrySettingsOf(registries, host)?.tls;
    const name = formatReference(reference);
    const failures: string[] = [];
    const reasons = new Set<RuntimeError["type"]>();
    for (const endpoint of registryEndpointsOf(reference, registries, auth)) {
      try {
        const isTrusted = (host: string) =>
          isConfiguredRegistry(registries, host) || (guard.trustsRegistry && host === new URL(endpoint.url).host);
        const egress = { lookup, isTrusted, check: guard.check };
        const client = new RegistryClient({ clock: world.clock, endpoint, tlsOf, egress, pace, signal });
        return await this.#pullFrom(client, reference, options);
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof RuntimeError)) throw error;
        // A mirror that lacks the image has not refused it.
        if (endpoint.mirrorOf === undefined || error.type !== "ImageNotFound") reasons.add(error.type);
        const source = endpoint.mirrorOf === undefined ? "" : `mirror ${new URL(endpoint.url).host}: `;
        failures.push(`${source}${error.type === "ImageNotFound" ? `${name}: ` : ""}${error.message}`);
      }
    }
    const type = reasons.size === 1 && reasons.has("RegistryUnavailable") ? "RegistryUnavailable" : "ImagePullFailed";
    throw new RuntimeError(type, `failed to pull image "${name}": ${failures.join("; ")}`);
  }

  async #pullFrom(
    client: RegistryClient,
    reference: ImageReference,
    { signal, mustVerify, namespace }: PullOptions,
  ): Promise<string> {
    const version = reference.digest ?? reference.tag ?? "latest";
    const present = mustVerify ? undefined : await this.#confirmPresent(client, reference, version);
    if (present !== undefined) return present;
    const top = await client.manifest(version);
    const digest = digestOf(top);
    if (reference.digest !== undefined && digest !== reference.digest) throw digestMismatch(reference.digest, digest);
    const fetchVerified = async (wanted: Descriptor, fetch: (digest: string) => Promise<Uint8Array>) => {
      const bytes = await fetch(wanted.digest);
      const actual = digestOf(bytes);
      if (actual !== wanted.digest) throw digestMismatch(wanted.digest, actual);
      return bytes;
    };
    const { manifest } = await selectManifest(parseManifest(decode(top)), async (chosen) =>
      parseManifest(decode(await fetchVerified(chosen, (id) => client.manifest(id)))),
    );
    const config = await fetchVerified(manifest.config, (id) => client.document(id));
    return this.#layers.install({
      manifest,
      config: decode(config),
      record: {
        repoTags: reference.digest === undefined ? [formatReference(reference)] : [],
        repoDigests: [`${referenceName(reference)}@${digest}`],
      },
      open: (layer) => client.blob(layer),
      origin: reference.registry,
      isPrivate: (diffId) => this.#isPrivateLayer(diffId),
      namespace,
      mustVerify,
      signal,
    });
  }

  /** Returns the ID of the image with this name, if it is intact and the registry still gives it to this client. */
  async #confirmPresent(
    client: RegistryClient,
    reference: ImageReference,
    version: string,
  ): Promise<string | undefined> {
    const name = referenceName(reference);
    const find = () => this.#store.findByName(reference.digest ? `${name}@${version}` : formatReference(reference));
    const digest = find() && (await client.resolve(version));
    const image = find();
    const isIntact = image?.layers.every((number) => !this.#store.damagedLayers.has(number));
    return isIntact && image!.repoDigests.includes(`${name}@${digest}`) ? image!.id : undefined;
  }

  /** Reports whether only images that namespaces own contain the layer. */
  #isPrivateLayer(diffId: string): boolean {
    const layer = this.#store.findLayer(diffId);
    const users = this.#store.list().filter(({ layers }) => layer && layers.includes(layer.number));
    const names = users.flatMap(({ repoTags, repoDigests }) => [...repoTags, ...repoDigests]);
    return names.length > 0 && names.every((name) => namespaceImagePattern.test(name));
  }

  async load(path: string, options: LoadOptions = {}): Promise<readonly string[]> {
    using archive = await ImageArchive.open(path, this.#store.temporary(), this.#newGuard());
    const names: string[] = [];
    const isBackup = options.onSkipped !== undefined;
    const images = await archive.images({ isLayout: isBackup });
    // A layout lists an image once for each name. A malformed name must not fail the image's other names.
    const isMerged = (image: ArchivedImage) => isBackup && image.names.every(normalizeImageName);
    for (const group of Map.groupBy(images, (each) => (isMerged(each) ? each.manifest.text : each)).values()) {
      const { rename } = options;
      const own = group.flatMap((each) => each.names).flatMap((name) => (rename ? (rename(name) ?? []) : name));
      if (rename && own.length === 0) continue;
      const image = { ...group[0], names: own };
      try {
        names.push(...(await this.#loadImage(archive, image, options)));
      } catch (error) {
        if (options.onSkipped === undefined) throw error;
        options.onSkipped({ reference: image.names.join(", "), reason: errorMessage(error) });
      }
    }
    return names;
  }

  /** Returns the image's names, or its ID if it has none. */
  async #loadImage(archive: ImageArchive, image: ArchivedImage, options: LoadOptions): Promise<readonly string[]> {
    using lease = this.#blobs.lease();
    const { manifest, text } = await selectManifest(image.manifest, ({ digest }) => archive.manifest(digest));
    const isBackup = options.onSkipped !== undefined;
    // A backup has the digest of a multi-platform image, but not its index.
    const repoTags = image.names.map((name) =>
      isBackup ? formatReference(parseReference(name)) : verifiedName(name, image.manifest.text),
    );
    const config = await lease.add(archive.blob(manifest.config.digest), manifest.config.digest);
    // Docker archives do not list layer digests. The content is verified when it is unpacked.
    const layers: BlobDescriptor[] = [];
    for (const { digest } of manifest.layers)
      layers.push(await lease.add(archive.blob(digest), text ? digest : undefined));
    const own = { config, layers, repoTags, mustProveLayers: true, mustVerify: true };
    const id = await this.#installOwn(lease, own, options, text);
    return repoTags.length > 0 ? repoTags : [id];
  }

  async stage({ directory, digest, unpackedBytesMax, namespace }: PushedImage): Promise<StagedImage> {
    using stack = new DisposableStack();
    const lease = stack.use(this.#blobs.lease());
    const link = (blob: string) => lease.link(blob, join(directory, blob.slice("sha256:".length)));
    await link(digest);
    const { config, layers } = await this.#manifestOf(digest);
    for (const blob of [config, ...layers]) {
      await link(blob.digest);
      // Other nodes accept no more bytes than the manifest specifies.
      if (this.blob(blob.digest)!.size !== blob.size)
        throw new Error(`${blob.digest} does not have ${blob.size} bytes`);
    }
    const isNew = this.#store.get(config.digest) === undefined;
    const id = await this.#installBlobs(digest, {
      repoTags: [],
      isCopy: false,
      mustProveLayers: true,
      mustVerify: true,
      unpackedBytesMax,
      namespace,
    });
    stack.defer(() => {
      const { repoTags = [], repoDigests = [] } = this.#store.get(id) ?? {};
      if (isNew && repoTags.length + repoDigests.length === 0) this.#store.remove(id);
    });
    const unpackedBytes = this.#store.get(id)!.layers.map((number) => this.#store.layer(number)!.bytes);
    return Object.assign(stack.move(), { id, unpackedBytes });
  }

  async keepOnlyManifests(id: string, digests: readonly string[]): Promise<void> {
    const record = this.#store.get(id);
    if (digests.length === 0 || !digests.every((each) => record?.blobs?.includes(each) && this.blob(each))) return;
    const blobs = new Set(digests);
    for (const { config, layers } of await Promise.all([...blobs].map((digest) => this.#manifestOf(digest))))
      for (const { digest } of [config, ...layers]) blobs.add(digest);
    // A name that was added meanwhile may need another manifest.
    if (this.#store.get(id) !== record || blobs.size === record!.blobs!.length) return;
    this.#store.setBlobs(record!, [...blobs]);
    this.#blobs.collect();
  }

  import(path: string, options: ImportOptions & LoadOptions): Promise<string> {
    return this.#importTar(Bun.file(path).stream(), options);
  }

  async buildSelf(options: { readonly binary?: string } & LoadOptions = {}): Promise<string> {
    const { binary = this.#options.agentCommand[0] ?? process.execPath } = options;
    const config = { Entrypoint: ["agent"], WorkingDir: "/" };
    return this.#importTar(agentRootfsTar(binary), { ...options, reference: selfReference, config });
  }

  async #importTar(tar: AsyncIterable<Uint8Array>, options: ImportOptions & LoadOptions): Promise<string> {
    const { config = {}, message } = options;
    const repoTags = [verifiedName(options.reference, undefined)];
    using lease = this.#blobs.lease();
    const blob = await lease.add(tar);
    using layer = await this.#layers.extract({
      origin: localRegistry,
      namespace: undefined,
      open: () => this.#openBlob(blob),
    });
    const rootfs = { type: "layers", diff_ids: [layer.diffId] };
    const history = [message === undefined ? {} : { comment: message }];
    const text = JSON.stringify({ ...hostPlatform(), config, rootfs, history });
    const image = { config: await lease.add([Buffer.from(text)]), layers: [blob], repoTags, mustProveLayers: false };
    return await this.#installOwn(lease, image, options);
  }

  /** Keeps the blobs until `onLoaded` returns, even if the names move to another image in the meantime. */
  async #installOwn(
    lease: BlobLease,
    image: { readonly config: BlobDescriptor; readonly layers: BlobDescriptor[] } & Omit<Naming, "isCopy">,
    { onLoaded }: LoadOptions,
    original?: string,
  ): Promise<string> {
    const withType = async (layer: BlobDescriptor) => ({
      ...layer,
      mediaType: mediaTypeOfLayer(await this.#blobs.get(layer.digest)!.slice(0, 4).bytes()),
    });
    const manifest = formatManifest({ ...image, layers: await Promise.all(image.layers.map(withType)) }, original);
    const { digest } = await lease.add([Buffer.from(manifest)]);
    const id = await this.#installBlobs(digest, { ...image, isCopy: false });
    const { sizeBytes } = this.#store.get(id)!;
    await Promise.all(image.repoTags.map(async (reference) => onLoaded?.({ reference, id, sizeBytes, digest })));
    return id;
  }

  async copy(
    ...[{ reference, id, digest }, { sources, isOwn, mustVerify, namespace }]: Parameters<LocalImageService["copy"]>
  ): Promise<void> {
    using lease = this.#blobs.lease();
    const { config } = await this.#fetchBlobs(lease, digest, sources, mustVerify ? new Set() : undefined);
    if (config.digest !== id) throw digestMismatch(id, config.digest);
    await this.#installBlobs(digest, {
      repoTags: [reference],
      isCopy: !isOwn,
      mustProveLayers: true,
      mustVerify,
      namespace,
    });
  }

  /**
   * Fetches the missing and the damaged blobs. Of the layers on this node, only leftovers are verified, which no scrub
   * has read.
   *
   * @param verified if given, all layers are verified, unless they are in this set already
   */
  async #fetchBlobs(
    lease: BlobLease,
    digest: string,
    sources: BlobSource[],
    verified?: Set<string>,
  ): Promise<ImageManifest> {
    const fetch = async (blob: BlobDescriptor, mustVerify = true): Promise<void> => {
      if (mustVerify && !verified?.has(blob.digest) && lease.holds(blob.digest))
        await this.#blobs.isIntact(blob.digest);
      await fetchBlob(lease, blob, sources);
      verified?.add(blob.digest);
    };
    await fetch({ digest, size: documentBytesMax });
    const manifest = await this.#manifestOf(digest);
    const missing = manifest.layers.filter((layer) => !lease.holds(layer.digest));
    if (missing.length > 0) this.#newGuard()(missing.reduce((sum, { size }) => sum + Math.max(0, size), 0));
    await fetch({ digest: manifest.config.digest, size: documentBytesMax });
    for (const layer of manifest.layers) await fetch(layer, verified !== undefined || this.isLeftover(layer.digest));
    return manifest;
  }

  async holds({ reference, id, digest }: Parameters<LocalImageService["holds"]>[0]): Promise<boolean> {
    const record = this.#store.findByName(reference);
    if (record?.id !== id || !record.blobs?.includes(digest) || !this.blob(digest)) return false;
    // The manifest is damaged, or the image has just been removed.
    const manifest = await this.#manifestOf(digest).catch(() => undefined);
    return (
      manifest?.config.digest === id && [manifest.config, ...manifest.layers].every((each) => this.blob(each.digest))
    );
  }

  async *archive(images: readonly ImageToSave[], onSkipped?: OnImageSkipped): AsyncIterable<Uint8Array> {
    using lease = this.#blobs.lease();
    const blobOf = ({ digest }: BlobDescriptor) => ({ digest, content: this.#blobs.get(digest)! });
    const toWrite: ImageToWrite[] = [];
    // A damaged blob that is only noticed while it is written would spoil the whole archive.
    const verified = new Set<string>();
    for (const [digest, named] of Map.groupBy(images, (image) => image.digest)) {
      const references = [...new Set(named.map(({ reference }) => reference))];
      const sources = new Map(named.flatMap((image) => image.sources).map((source) => [source.name, source]));
      try {
        const { config, layers } = await this.#fetchBlobs(lease, digest, [...sources.values()], verified);
        const manifest = await this.#blobs.get(digest)!.text();
        toWrite.push({ references, manifest, config: blobOf(config), layers: layers.map(blobOf) });
      } catch (cause) {
        const reason = `the files of ${references[0]} are missing or damaged, and cannot be fetched: ${errorMessage(cause)}`;
        if (onSkipped === undefined) throw new Error(reason, { cause });
        for (const reference of references) onSkipped({ reference, reason });
      }
    }
    yield* writeArchive(toWrite);
  }

  renameCopy(from: string, to: string): void {
    this.#store.renameCopy(from, to);
  }

  isLeftover(digest: string): boolean {
    return this.#blobs.leftovers.has(digest);
  }

  removeLeftovers(prefix: string): Promise<void> {
    return (this.#leftoverRemoval ??= this.#removeLeftovers(prefix).catch((error: unknown) => {
      const records = join(this.#options.directory, "records");
      this.#leftoverFailure = `failed to rebuild an image whose record in ${records} is unreadable: ${errorMessage(error)}; fix the cause or delete that record, and restart the agent`;
    }));
  }

  async #removeLeftovers(prefix: string): Promise<void> {
    const { unreadable } = this.#store;
    for (const digest of this.#blobs.leftovers) {
      if (unreadable.size === 0) break;
      if ((this.blob(digest)?.size ?? Infinity) > documentBytesMax) continue;
      // Most blobs are not manifests.
      const id = (await this.#manifestOf(digest).catch(() => undefined))?.config.digest;
      if (id === undefined || !unreadable.has(id)) continue;
      const reference = `${prefix}${id.slice("sha256:".length).slice(0, 12)}:latest`;
      await this.copy({ reference, id, digest }, { sources: [], isOwn: false, mustVerify: true });
    }
    this.#store.dropUnreadable();
    this.#blobs.removeLeftovers();
  }

  async #installBlobs(
    digest: string,
    { repoTags, isCopy, mustProveLayers, mustVerify, unpackedBytesMax, namespace }: Naming,
  ): Promise<string> {
    const manifest = await this.#manifestOf(digest);
    const blobs = [digest, manifest.config.digest, ...manifest.layers.map((layer) => layer.digest)];
    return this.#layers.install({
      manifest,
      config: await this.#blobs.get(manifest.config.digest)!.text(),
      record: { repoTags, repoDigests: [], blobs, copiedTags: isCopy ? repoTags : [] },
      open: (layer) => this.#openBlob(layer),
      origin: localRegistry,
      namespace,
      mustProveLayers,
      mustVerify,
      unpackedBytesMax,
      proven: await this.#provenLayers(manifest),
    });
  }

  /**
   * Returns the diff IDs that installed images have already verified, so that one changed layer does not cause all
   * layers to be unpacked again.
   */
  async #provenLayers({ layers }: ImageManifest): Promise<ReadonlyMap<string, string>> {
    const proven = new Map<string, string>();
    for (const { blobs = [] } of this.#store.list()) {
      if (!layers.some(({ digest }) => !proven.has(digest) && blobs.includes(digest))) continue;
      // An image without a name has lost its blobs.
      const manifest = await this.#manifestOf(blobs[0]!).catch(() => undefined);
      const config = manifest && (await this.#blobs.get(manifest.config.digest)?.text());
      // A damaged image must not keep another image from being installed.
      if (!manifest || !config || digestOf(config) !== manifest.config.digest) continue;
      parseImageConfig(config).diffIds.forEach((diffId, index) => proven.set(manifest.layers[index]!.digest, diffId));
    }
    return proven;
  }

  async #manifestOf(digest: string): Promise<ImageManifest> {
    const bytes = await this.#blobs.get(digest)!.bytes();
    if (digestOf(bytes) !== digest) {
      await this.#blobs.isIntact(digest);
      throw digestMismatch(digest, digestOf(bytes));
    }
    const parsed = parseManifest(decode(bytes));
    if (parsed.type === "manifest") return parsed.manifest;
    throw new RuntimeError("ImagePullFailed", "malformed image: an index instead of a manifest");
  }

  async #openBlob({ digest }: BlobDescriptor): Promise<ReadableStream<Uint8Array>> {
    return this.#blobs.get(digest)!.stream();
  }

  blob(digest: string): Blob | undefined {
    return this.#blobs.getIfSound(digest);
  }

  blobPath(digest: string, prefix?: string): string | undefined {
    const hasBlob = ({ repoTags, blobs }: ImageRecord) =>
      blobs?.includes(digest) && repoTags.some((tag) => tag.startsWith(prefix!));
    if (prefix && !this.#store.list().some(hasBlob)) return undefined;
    return this.#blobs.getIfSound(digest)?.name;
  }

  tags(): ReadonlyMap<string, TaggedImage> {
    const entries = this.#store.list().flatMap((record) => {
      const { id, repoTags, copiedTags = [], blobs = [] } = record;
      const loadedTags = loadedTagsOf(record);
      return repoTags.map((tag): [string, TaggedImage] => [
        tag,
        { id, isCopy: copiedTags.includes(tag), isLoaded: loadedTags.includes(tag), digest: blobs[0] },
      ]);
    });
    return new Map(entries);
  }
}

/** Moves a failed source to the end of `sources`, so that the next blob does not wait for it again. */
async function fetchBlob(lease: BlobLease, blob: BlobDescriptor, sources: BlobSource[]): Promise<void> {
  if (lease.holds(blob.digest)) return;
  const failures: string[] = [];
  while (failures.length < sources.length) {
    const source = sources[0]!;
    try {
      await lease.add(await source.open(blob.digest, blob.size), blob.digest);
      return;
    } catch (error) {
      // A local error, such as a full disk, would recur with every source.
      if (!(error instanceof RuntimeError)) throw error;
      failures.push(`${source.name}: ${error.message}`);
      sources.push(sources.shift()!);
    }
  }
  throw new RuntimeError("ImagePullFailed", failures.join("; ") || "no other node is ready");
}

async function selectManifest<Parsed extends ParsedManifest>(
  top: Parsed,
  fetch: (chosen: Descriptor) => Promise<Parsed>,
): Promise<Parsed & { readonly type: "manifest" }> {
  let parsed = top;
  // An index may refer to other indexes. The depth is bounded.
  for (let depth = 0; parsed.type === "index" && depth < 3; depth++) {
    const wanted = hostPlatform();
    const chosen = choosePlatform(parsed.manifests, wanted);
    if (!chosen) {
      throw new RuntimeError(
        "ImagePullFailed",
        `no match for platform in manifest: ${wanted.os}/${wanted.architecture}`,
      );
    }
    parsed = await fetch(chosen);
  }
  if (isManifest(parsed)) return parsed;
  throw new RuntimeError("ImagePullFailed", "malformed image: indexes are nested too deeply");
}

const isManifest = (parsed: ParsedManifest): parsed is ParsedManifest & { readonly type: "manifest" } =>
  parsed.type === "manifest";

/** Returns the fully qualified name. Throws if it contains a digest that does not match `manifest`. */
function verifiedName(name: string, manifest: string | undefined): string {
  const reference = parseReference(name);
  const actual = manifest ? digestOf(manifest) : undefined;
  if (reference.digest === undefined || reference.digest === actual) return formatReference(reference);
  throw new RuntimeError(
    "InvalidImageName",
    `the image does not have the digest in its name ${name}; name it by a tag`,
  );
}

function hostPlatform(): Platform {
  return { os: "linux", architecture: process.arch === "x64" ? "amd64" : process.arch };
}

function decode(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}
