/** Pulls, loads and builds images into the store. Edge file. */
import type { World } from "../../../../lib/base/index.ts";
import type { ImageProcessConfig } from "../../embedded/process-spec.ts";
import { type ImageService, type ImageStatus, type RegistryAuth, RuntimeError } from "../../types.ts";
import { ImageArchive } from "./archive.ts";
import { buildSelfLayer } from "./build-self.ts";
import type { RunConfig } from "../changes.ts";
import {
  choosePlatform,
  type Descriptor,
  type ImageManifest,
  parseImageConfig,
  parseManifest,
  type Platform,
} from "../manifest.ts";
import { formatReference, parseReference, type Reference, referenceName } from "../reference.ts";
import { endpointsOf, noRegistries, type Registries, settingsOf } from "../registries.ts";
import { defaultPace, type Pace } from "./download.ts";
import { RegistryClient } from "./registry.ts";
import { type ImageRecord, ImageStore, statusOf } from "./store.ts";
import { type TarSource, Unpacker } from "./unpacker.ts";

export interface EmbeddedImagesOptions {
  readonly world: World;
  readonly directory: string;
  readonly agentCommand: readonly string[];
  /** Layers of existing containers. */
  readonly layersInUse: () => ReadonlySet<number>;
  /** Called for each pull. Default: no mirrors and no settings. */
  readonly registries?: (() => Registries) | undefined;
  /** How slow a registry may be. */
  readonly pace?: Pace;
}

/** Images that do not come from a registry. The CLI's `image` commands use this. */
export interface EmbeddedImages extends ImageService {
  /** Archives of `docker save` and OCI layouts, gzipped or not. Resolves with the names (or ids) that it held. */
  load(path: string): Promise<readonly string[]>;
  /** A plain root file system as tar; `config` says how to run it. Resolves with the image id. */
  import(path: string, options: ImportOptions): Promise<string>;
  /**
   * Builds `kubun.local/agent:latest` from the running (or given) binary and its libraries. Resolves with the image id.
   */
  buildSelf(options?: { readonly binary?: string; readonly reference?: string }): Promise<string>;
}

export interface ImportOptions {
  readonly reference: string;
  readonly config?: RunConfig;
  /** For the history of the image. */
  readonly message?: string;
}

export interface FoundImage {
  readonly id: string;
  readonly repoDigests: readonly string[];
  readonly layers: readonly number[];
  readonly process: ImageProcessConfig;
}

/** Registry name of images that were built on the node. */
const localRegistry = "kubun.local";
const selfReference = `${localRegistry}/agent:latest`;

interface LayerSource extends TarSource {
  /** Both are checked when given. */
  readonly diffId?: string;
  readonly digest?: string;
}

interface StoredLayer {
  readonly diffId: string;
  readonly number: number;
  readonly bytes: number;
}

interface SharedPull {
  readonly result: Promise<string>;
  readonly controller: AbortController;
  waiting: number;
}

export class EmbeddedImageService implements EmbeddedImages {
  readonly #store: ImageStore;
  readonly #unpacker: Unpacker;
  readonly #options: EmbeddedImagesOptions;
  readonly #pulls = new Map<string, SharedPull>();
  readonly #layers = new Map<string, Promise<StoredLayer>>();

  constructor(options: EmbeddedImagesOptions) {
    this.#store = new ImageStore({ world: options.world, directory: options.directory, inUse: options.layersInUse });
    this.#unpacker = new Unpacker(options.agentCommand);
    this.#options = options;
  }

  start(): void {
    this.#store.load();
  }

  /** Finds by any name or id that the API may show. */
  find(reference: string): FoundImage | undefined {
    return this.#find(reference);
  }

  readFile(image: FoundImage, path: string): string {
    return this.#store.readFile(image.layers, path);
  }

  /** Removes layers that only removed containers used. */
  collect(): void {
    this.#store.collect();
  }

  async status(reference: string): Promise<ImageStatus | undefined> {
    const image = this.#find(reference);
    return image && statusOf(image);
  }

  async list(): Promise<readonly ImageStatus[]> {
    return this.#store.list().map(statusOf);
  }

  async remove(reference: string): Promise<void> {
    const byId = this.#store.findById(reference);
    if (byId) this.#store.remove(byId.id);
    else {
      const name = formatReference(parseReference(reference));
      const image = this.#store.findByName(name);
      if (image) this.#store.untag(image.id, name);
    }
    await this.#store.deleted();
  }

  #find(reference: string): ImageRecord | undefined {
    return this.#store.findById(reference) ?? this.#store.findByName(formatReference(parseReference(reference)));
  }

  /** Concurrent pulls of one name share the download. It is aborted when the last of them is aborted. */
  async pull(text: string, options: { readonly auth?: RegistryAuth; readonly signal?: AbortSignal }): Promise<string> {
    const reference = parseReference(text);
    const { auth, signal } = options;
    signal?.throwIfAborted();
    if (reference.registry === localRegistry) return this.#localOnly(reference);
    // Credentials are part of the key: a pod without access must not get the image through the pull of another pod.
    const key = JSON.stringify([formatReference(reference), auth?.username, auth?.password]);
    let shared = this.#pulls.get(key);
    if (!shared) {
      const controller = new AbortController();
      const result = this.#pull(reference, auth, controller.signal).finally(() => this.#pulls.delete(key));
      result.catch(() => undefined);
      shared = { result, controller, waiting: 0 };
      this.#pulls.set(key, shared);
    }
    const pull = shared;
    pull.waiting++;
    const leave = () => {
      if (--pull.waiting === 0) pull.controller.abort(signal?.reason);
    };
    try {
      return await (signal ? Promise.race([pull.result, rejectOnAbort(signal)]) : pull.result);
    } finally {
      leave();
    }
  }

  /** Images of `kubun.local` have no registry, so with `imagePullPolicy: Always` the local image is used. */
  #localOnly(reference: Reference): string {
    const name = formatReference(reference);
    const image = this.#store.findByName(name);
    if (image) return image.id;
    throw new RuntimeError(
      "ImageNotFound",
      `image ${name} is not on this node, and ${localRegistry} names only images made here: load, import or build it first`,
    );
  }

  async #pull(reference: Reference, auth: RegistryAuth | undefined, signal: AbortSignal): Promise<string> {
    const { world, pace = defaultPace } = this.#options;
    const registries = this.#options.registries?.() ?? noRegistries;
    const tlsOf = (host: string) => settingsOf(registries, host)?.tls;
    const name = formatReference(reference);
    const failures: string[] = [];
    for (const endpoint of endpointsOf(reference, registries, auth)) {
      try {
        const client = new RegistryClient({ clock: world.clock, endpoint, tlsOf, pace, signal });
        return await this.#pullFrom(client, reference, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof RuntimeError)) throw error;
        const source = endpoint.mirrorOf === undefined ? "" : `mirror ${new URL(endpoint.url).host}: `;
        failures.push(`${source}${error.type === "ImageNotFound" ? `${name}: ` : ""}${error.message}`);
      }
    }
    throw new RuntimeError("ImagePullFailed", `failed to pull image "${name}": ${failures.join("; ")}`);
  }

  async #pullFrom(client: RegistryClient, reference: Reference, signal: AbortSignal): Promise<string> {
    const top = await client.manifest(reference.digest ?? reference.tag ?? "latest");
    const digest = sha256(top);
    if (reference.digest !== undefined && digest !== reference.digest) throw mismatch(reference.digest, digest);
    const fetchVerified = async (wanted: Descriptor, fetch: (digest: string) => Promise<Uint8Array>) => {
      const bytes = await fetch(wanted.digest);
      const actual = sha256(bytes);
      if (actual !== wanted.digest) throw mismatch(wanted.digest, actual);
      return bytes;
    };
    const manifest = await selectManifest(decode(top), async (chosen) =>
      decode(await fetchVerified(chosen, (id) => client.manifest(id))),
    );
    const config = await fetchVerified(manifest.config, (id) => client.document(id));
    return this.#install({
      manifest,
      config: decode(config),
      repoTags: reference.digest === undefined ? [formatReference(reference)] : [],
      repoDigests: [`${referenceName(reference)}@${digest}`],
      open: (layer) => client.blob(layer),
      origin: reference.registry,
      signal,
    });
  }

  async load(path: string): Promise<readonly string[]> {
    using archive = await ImageArchive.open(path, this.#store.temporary());
    const names: string[] = [];
    for (const image of await archive.images()) {
      const manifest =
        image.manifest.type === "manifest"
          ? image.manifest.manifest
          : await selectManifest(image.manifest.text, async (chosen) => archive.text(chosen.digest));
      const repoTags = image.names.map((name) => formatReference(parseReference(name)));
      const id = await this.#install({
        manifest,
        config: await archive.text(manifest.config.digest),
        repoTags,
        repoDigests: [],
        open: async (layer) => archive.blob(layer.digest),
        origin: localRegistry,
        signal: undefined,
      });
      names.push(...(repoTags.length > 0 ? repoTags : [id]));
    }
    return names;
  }

  async import(path: string, options: ImportOptions): Promise<string> {
    const reference = formatReference(parseReference(options.reference));
    const layer = await this.#extract({ origin: localRegistry, open: async () => Bun.file(path).stream() }, undefined);
    return this.#putSynthesized({ ...options, reference }, layer);
  }

  async buildSelf(options: { readonly binary?: string; readonly reference?: string } = {}): Promise<string> {
    const tag = formatReference(parseReference(options.reference ?? selfReference));
    const binary = options.binary ?? this.#options.agentCommand[0] ?? process.execPath;
    const built = await buildSelfLayer(
      binary,
      () => this.#store.temporary(),
      (id) => this.#store.findLayer(id),
    );
    const number = built.directory === undefined ? undefined : this.#store.addLayer(built.directory, built);
    const layer = { ...built, number: number ?? this.#store.findLayer(built.diffId)!.number };
    return this.#putSynthesized({ reference: tag, config: { Entrypoint: ["agent"], WorkingDir: "/" } }, layer);
  }

  /** Creates a configuration for an image without one. The image's id is the digest of the configuration. */
  #putSynthesized({ reference, config = {}, message }: ImportOptions, layer: StoredLayer): string {
    const history = [message === undefined ? {} : { comment: message }];
    const text = JSON.stringify({
      ...hostPlatform(),
      config,
      rootfs: { type: "layers", diff_ids: [layer.diffId] },
      history,
    });
    const id = sha256(new TextEncoder().encode(text));
    const { process } = parseImageConfig(text);
    this.#store.putImage({
      id,
      repoTags: [reference],
      repoDigests: [],
      layers: [layer.number],
      sizeBytes: layer.bytes,
      process,
    });
    this.#store.collect();
    return id;
  }

  async #install(image: {
    readonly manifest: ImageManifest;
    readonly config: string;
    readonly repoTags: readonly string[];
    readonly repoDigests: readonly string[];
    readonly open: (layer: Descriptor) => Promise<ReadableStream<Uint8Array>>;
    readonly origin: string;
    readonly signal: AbortSignal | undefined;
  }): Promise<string> {
    const { manifest, origin, signal } = image;
    const { diffIds, process } = parseImageConfig(image.config);
    if (diffIds.length !== manifest.layers.length) {
      throw new RuntimeError("ImagePullFailed", "malformed image: layers and diff ids do not match");
    }
    const pins: (() => void)[] = [];
    try {
      const settled = await Promise.allSettled(
        manifest.layers.map(async (layer, index) => {
          const { digest } = layer;
          const number = await this.#layer(
            { diffId: diffIds[index]!, digest, origin, open: () => image.open(layer) },
            signal,
          );
          pins.push(this.#store.pin([number]));
          return number;
        }),
      );
      const failed = settled.find((outcome) => outcome.status === "rejected");
      if (failed) throw failed.reason;
      const layers = settled.map((outcome) => (outcome as PromiseFulfilledResult<number>).value);
      const sizes = diffIds.map((diffId) => this.#store.findLayer(diffId)?.bytes ?? 0);
      const { repoTags, repoDigests } = image;
      const sizeBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
      this.#store.putImage({ id: manifest.config.digest, repoTags, repoDigests, layers, sizeBytes, process });
      return manifest.config.digest;
    } finally {
      for (const unpin of pins) unpin();
    }
  }

  /** One extraction per layer, however many images want it at once. */
  async #layer(source: LayerSource & { readonly diffId: string }, signal: AbortSignal | undefined): Promise<number> {
    for (;;) {
      const existing = this.#store.findLayer(source.diffId);
      if (existing) return existing.number;
      const running = this.#layers.get(source.diffId);
      if (!running) break;
      // If the other pull fails or is aborted, this one extracts the layer itself.
      await running.catch(() => undefined);
      signal?.throwIfAborted();
    }
    const made = this.#extract(source, signal).finally(() => this.#layers.delete(source.diffId));
    this.#layers.set(source.diffId, made);
    return (await made).number;
  }

  async #extract(source: LayerSource, signal: AbortSignal | undefined): Promise<StoredLayer> {
    const directory = this.#store.temporary();
    try {
      const { digest, diffId, bytes } = await this.#unpacker.unpack(source, directory, signal);
      // `docker save` stores layers uncompressed under the digest of their compressed form.
      if (source.digest !== undefined && digest !== source.digest && diffId !== source.digest) {
        throw mismatch(source.digest, digest);
      }
      if (source.diffId !== undefined && diffId !== source.diffId) throw mismatch(source.diffId, diffId);
      return { diffId, bytes, number: this.#store.addLayer(directory, { diffId, bytes }) };
    } catch (error) {
      this.#store.discard(directory);
      throw error;
    }
  }
}

async function selectManifest(text: string, fetch: (chosen: Descriptor) => Promise<string>): Promise<ImageManifest> {
  let parsed = parseManifest(text);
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
    parsed = parseManifest(await fetch(chosen));
  }
  if (parsed.type === "index") throw new RuntimeError("ImagePullFailed", "malformed image: indexes too deep");
  return parsed.manifest;
}

export function hostPlatform(): Platform {
  return { os: "linux", architecture: process.arch === "x64" ? "amd64" : process.arch };
}

function sha256(bytes: Uint8Array): string {
  return `sha256:${new Bun.CryptoHasher("sha256").update(bytes).digest("hex")}`;
}

function decode(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

function mismatch(expected: string, actual: string): RuntimeError {
  return new RuntimeError("ImagePullFailed", `content digest mismatch: expected ${expected}, got ${actual}`);
}

function rejectOnAbort(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
}
