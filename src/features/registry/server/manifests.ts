/** Handles pushed manifests: an image is published to the nodes, and an artifact is stored only on this server. */
import pLimit from "p-limit";
import { type Client, undefinedIfNotFound } from "#api/client/index.ts";
import {
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  digestReferenceOf,
  type Draft,
  isDigestReference,
  isReason,
  loadedAtAnnotation,
  pushedIndexesAnnotation,
} from "#api/index.ts";
import { type Clock, errorMessage, isDiskGuardRefusal } from "#lib/base/index.ts";
import { type ImageCommands, upsertClusterImage } from "#node/images/index.ts";
import {
  choosePlatform,
  configMediaTypes,
  digestOf,
  type ImageManifest,
  localRegistry,
  type ParsedManifest,
  parseManifest,
  unpackLimitMessage,
} from "#node/runtime/images/index.ts";
import type { RegistryContentStore, Tag } from "./content.ts";
import { RegistryError } from "./errors.ts";
import { blobSizesAnnotation, type ImageQuota } from "./quota.ts";

export const manifestBytesMax = 4 * 1024 * 1024;
const tagsMax = 10_000;
/** Maximum number of manifests in an index, including nested indexes. */
const childrenMax = 256;

export interface ManifestServiceOptions {
  readonly clock: Pick<Clock, "now">;
  readonly nodeName: string;
  readonly content: RegistryContentStore;
  readonly images: ImageCommands;
  /** This server's architecture, as a GOARCH value. */
  readonly architecture: string;
  /** Undefined for the cluster-wide repositories. */
  readonly namespace: string | undefined;
}

export interface ManifestPush {
  /** Client that acts as the pushing user. */
  readonly caller: Client;
  readonly bytes: Uint8Array;
  /** `repository:tag`. Undefined for a push by digest and for `agent image load`. */
  readonly key: string | undefined;
  /** Names under which pods can use the image. */
  readonly references: readonly string[];
  /** Set for a push to a namespace. */
  readonly readQuota?: (() => Promise<ImageQuota>) | undefined;
}

/** The image in a push that matches this server's architecture. */
interface ChosenImage {
  readonly digest: string;
  readonly manifest: ImageManifest;
  /** JSON of the indexes that lead from the pushed digest to `digest`, outermost first. */
  readonly indexes: readonly string[];
}

export class ManifestService {
  readonly #of: ManifestServiceOptions;
  /** Serializes tag changes, because the node stages one image per namespace at a time. */
  readonly #turn = pLimit(1);

  constructor(of: ManifestServiceOptions) {
    this.#of = of;
  }

  /** Returns warnings once the nodes can run the image. Rejects with RegistryError or the API server's error. */
  put(push: ManifestPush): Promise<readonly string[]> {
    return this.#turn(() => this.#put(push));
  }

  async #put(push: ManifestPush): Promise<readonly string[]> {
    const { caller, bytes, key, references } = push;
    const { content } = this.#of;
    const digest = digestOf(bytes);
    const text = new TextDecoder().decode(bytes);
    const parsed = parse(text);
    const blobs = [digest, ...(await this.#blobsBelow(parsed, { left: childrenMax }))];
    const image = references.length === 0 ? undefined : await this.#imageOf(digest, text);
    if (key !== undefined && !content.tags.has(key) && content.tags.size >= tagsMax) {
      throw new RegistryError("DENIED", `this server has reached its limit of ${tagsMax} tags; remove images first`);
    }
    if (key === undefined && references.length > 0 && image === undefined)
      throw new RegistryError("MANIFEST_INVALID", "this is not a container image");
    const quota = await push.readQuota?.();
    if ((await content.find(digest)) === undefined) {
      quota?.checkStaged(content.sizeBytes() + bytes.length);
      await content.addManifest(digest, bytes);
    }
    if (image === undefined) {
      if (key === undefined) return [];
      if (quota) throw new RegistryError("MANIFEST_INVALID", "a namespace's repositories accept only container images");
      await this.#removeImage(caller, content.tags.get(key));
      await content.setTag(key, { digest, blobs: [...new Set(blobs)] });
      return ["this is not a container image, so no pod can run it, and only this server stores it"];
    }
    await this.#publish(push, image, quota);
    const adopted = [image.digest, image.manifest.config.digest, ...image.manifest.layers.map((layer) => layer.digest)];
    const others = [...new Set(blobs)].filter((each) => !adopted.includes(each));
    if (key !== undefined)
      await content.setTag(key, { digest, blobs: others, image: { digest: image.digest, references } });
    content.collect(adopted);
    return [];
  }

  /**
   * Writes the ClusterImages as the caller. The image gets its names on this server only after the API server has
   * accepted the ClusterImages.
   */
  async #publish(
    { caller, bytes, references, readQuota }: ManifestPush,
    { digest, manifest, indexes }: ChosenImage,
    quota: ImageQuota | undefined,
  ): Promise<void> {
    const { clock, content, images, nodeName, architecture, namespace } = this.#of;
    const annotations: Record<string, string> = {
      [loadedAtAnnotation]: new Date(clock.now()).toISOString(),
      ...(indexes.length > 0 && { [pushedIndexesAnnotation]: JSON.stringify(indexes) }),
    };
    const spec = {
      id: manifest.config.digest,
      digest,
      pushedDigest: digestOf(bytes),
      sizeBytes: 0 as number,
      architecture,
      nodeName,
      nodeRole: "server",
    } as const;
    // Tags come first, so that a concurrent prune never sees the new digest without its tag.
    const names = new Set([...references, ...references.map((reference) => digestReferenceOf({ ...spec, reference }))]);
    const entries = Array.from(names, (reference) => ({ annotations, spec: { ...spec, reference } }));
    const added = entries.map((entry) => ({ metadata: { annotations }, spec: entry.spec }));
    const sizes = { [digest]: (await this.#text(digest)).length, [spec.id]: manifest.config.size };
    const checkQuota = (unpackedBytes: readonly number[] = []) => {
      if (quota === undefined) return;
      // Per layer, because a shared layer is counted once. A node stores both of its forms.
      for (const [index, layer] of manifest.layers.entries())
        sizes[layer.digest] = layer.size + (unpackedBytes[index] ?? 0);
      annotations[blobSizesAnnotation] = JSON.stringify(sizes);
      quota.checkAdded(added);
    };
    checkQuota();
    // Dry-run first, so that if one name is rejected, no other name changes and nothing is unpacked.
    for (const entry of entries) await upsertClusterImage(caller, entry, { dryRun: true });
    const unpackedBytesMax = quota?.freeBytesAfter(added);
    const unpacked = await images
      .stage({ directory: content.blobDir, digest, unpackedBytesMax, namespace })
      .catch((error: unknown) => {
        if (isDiskGuardRefusal(error)) throw error;
        if (quota && errorMessage(error).includes(unpackLimitMessage)) throw quota.sizeError();
        throw new RegistryError("MANIFEST_INVALID", errorMessage(error));
      });
    for (const entry of entries) entry.spec.sizeBytes = unpacked.reduce((sum, size) => sum + size, 0);
    const written: ClusterImage[] = [];
    try {
      checkQuota(unpacked);
      if (quota)
        await reserveDigests(caller, added, async () => quota.checkAdded([...(await readQuota!()).images, ...added]));
      for (const entry of entries) written.push(await upsertClusterImage(caller, entry));
    } finally {
      await images.finishPush({ entries: written, namespace });
    }
  }

  /**
   * Returns the digests of everything that the manifest references. Throws if any of those blobs has not been pushed.
   */
  async #blobsBelow(parsed: ParsedManifest, budget: { left: number }): Promise<readonly string[]> {
    const named = parsed.type === "index" ? parsed.manifests : [parsed.manifest.config, ...parsed.manifest.layers];
    const found: string[] = [];
    for (const { digest } of named) {
      if ((await this.#of.content.find(digest)) === undefined)
        throw new RegistryError("MANIFEST_BLOB_UNKNOWN", `${digest} has not been pushed`);
      found.push(digest);
      if (parsed.type !== "index") continue;
      if (--budget.left < 0)
        throw new RegistryError("MANIFEST_INVALID", `an index may reference at most ${childrenMax} manifests`);
      found.push(...(await this.#blobsBelow(parse(await this.#text(digest)), budget)));
    }
    return found;
  }

  /** Returns undefined for an artifact. Rejects if the image is only for other architectures. */
  async #imageOf(digest: string, text: string, indexes: readonly string[] = []): Promise<ChosenImage | undefined> {
    const parsed = parse(text);
    const wanted = { os: "linux", architecture: this.#of.architecture };
    const refuse = (platforms: readonly string[]) => {
      const message = `the image is for ${platforms.join(" and ")}, and this server is linux/${wanted.architecture}; build it with --platform linux/${wanted.architecture}, or with that "platform" in a Compose file, or push it to a server with a matching architecture`;
      return new RegistryError("MANIFEST_INVALID", message);
    };
    if (parsed.type === "index") {
      const chosen = choosePlatform(parsed.manifests, wanted);
      if (chosen) return this.#imageOf(chosen.digest, await this.#text(chosen.digest), [...indexes, text]);
      // Attestations have the platform unknown/unknown.
      const others = parsed.manifests.flatMap(({ platform }) =>
        platform && platform.os !== "unknown" ? [`${platform.os}/${platform.architecture}`] : [],
      );
      if (others.length > 0) throw refuse(others);
      return undefined;
    }
    const { config, layers } = parsed.manifest;
    if (!configMediaTypes.includes(config.mediaType)) return undefined;
    const { os, architecture, rootfs } = configOf(await this.#text(config.digest));
    if (layers.length === 0 || rootfs?.diff_ids?.length !== layers.length || !os || os === "unknown") return undefined;
    if (os !== wanted.os || architecture !== wanted.architecture) throw refuse([`${os}/${architecture}`]);
    return { digest, manifest: parsed.manifest, indexes };
  }

  async #text(digest: string): Promise<string> {
    const file = Bun.file((await this.#of.content.find(digest))!);
    if (file.size > manifestBytesMax)
      throw new RegistryError("MANIFEST_INVALID", `${digest} is too large for a manifest or a configuration`);
    return file.text();
  }

  /** Returns a tag's current digest in the cluster, where another server may have received a later push. */
  async resolve(key: string): Promise<string | undefined> {
    const { content, images } = this.#of;
    const tag = content.tags.get(key);
    const reference = `${localRegistry}/${key}`;
    const ofCluster = (await images.pushed()).find((each) => each.reference === reference)?.digest;
    if (ofCluster === undefined) return tag?.image ? undefined : tag?.digest;
    if (tag?.image?.digest === ofCluster) return tag.digest;
    await images.pull(reference);
    return ofCluster;
  }

  /** Returns a repository's tags, sorted. */
  async tagsOf(repository: string): Promise<readonly string[]> {
    const { content, images } = this.#of;
    const artifacts = [...content.tags].flatMap(([key, { image }]) => (image ? [] : [`${localRegistry}/${key}`]));
    const prefix = `${localRegistry}/${repository}:`;
    const all = new Set([...artifacts, ...(await images.pushed()).map(({ reference }) => reference)]);
    return [...all].flatMap((each) => (each.startsWith(prefix) ? [each.slice(prefix.length)] : [])).sort();
  }

  /** Removes the matching tags that were pushed to this server, and their images. Returns false if none matches. */
  remove(caller: Client, matches: (key: string, tag: Tag) => boolean): Promise<boolean> {
    const { content } = this.#of;
    return this.#turn(async () => {
      const found = [...content.tags].filter(([key, tag]) => matches(key, tag));
      for (const [key, tag] of found) {
        await this.#removeImage(caller, tag);
        await content.setTag(key, undefined);
      }
      content.collect(found.flatMap(([, { digest }]) => digest));
      return found.length > 0;
    });
  }

  /** Removes a manifest that was pushed by digest. Returns false if a tag or a loaded image needs it. */
  removeUntagged(digest: string): Promise<boolean> {
    const { content, images } = this.#of;
    return this.#turn(async () => (await images.blobPath(digest)) === undefined && content.removeLoose(digest));
  }

  async #removeImage(caller: Client, tag: Tag | undefined): Promise<void> {
    const { images, architecture } = this.#of;
    for (const { reference, digest } of await images.pushed()) {
      if (digest !== tag?.image?.digest || !tag.image.references.includes(reference)) continue;
      await undefinedIfNotFound(caller.delete(clusterImages, { name: clusterImageNameOf(reference, architecture) }));
      await images.removeEnded(reference);
    }
  }

  /** Drops tags whose images were removed or replaced, and then unreferenced blobs. */
  collect(): Promise<void> {
    const { content, images } = this.#of;
    return this.#turn(async () => {
      const pushed = new Set((await images.pushed()).map(({ reference, digest }) => `${reference} ${digest}`));
      for (const [key, { image }] of [...content.tags]) {
        if (image && !pushed.has(`${localRegistry}/${key} ${image.digest}`)) await content.setTag(key, undefined);
      }
      content.collect();
    });
  }
}

/**
 * Creates the digest entries among `added`, and deletes them again unless `verify` resolves. Of two servers that each
 * write before they read, at least one sees the other's image.
 */
async function reserveDigests(
  client: Client,
  added: readonly Draft<ClusterImage>[],
  verify: () => Promise<void>,
): Promise<void> {
  const created: ClusterImage[] = [];
  try {
    for (const { metadata, spec } of added.filter((each) => isDigestReference(each.spec.reference))) {
      // The final write adds the time, so a prune that has seen this entry without its tag gets a conflict.
      const { [loadedAtAnnotation]: _, ...annotations } = metadata.annotations!;
      const name = clusterImageNameOf(spec.reference, spec.architecture);
      try {
        created.push(await client.create(clusterImages, { metadata: { name, annotations }, spec }));
      } catch (error) {
        if (!isReason(error, "AlreadyExists")) throw error;
      }
    }
    await verify();
  } catch (error) {
    for (const { metadata } of created) {
      const { name = "", resourceVersion } = metadata;
      await undefinedIfNotFound(client.delete(clusterImages, { name }, { preconditions: { resourceVersion } }));
    }
    throw error;
  }
}

function parse(text: string): ParsedManifest {
  try {
    return parseManifest(text);
  } catch (error) {
    throw new RegistryError("MANIFEST_INVALID", errorMessage(error));
  }
}

function configOf(text: string): { os?: string; architecture?: string; rootfs?: { diff_ids?: unknown[] } } {
  try {
    return (JSON.parse(text) as object | null) ?? {};
  } catch {
    return {};
  }
}
