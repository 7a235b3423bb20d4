/**
 * Images on disk.
 *
 * ```
 * records/<hex of image id>.json   configuration and names of an image; an image exists when its record exists
 * layers/<n>                       an unpacked layer; short names, since overlayfs takes only 4 KiB of options
 * layers/<n>.json                  its digest and checksum; written last: without it the directory is a leftover
 * blobs/<hex of digest>            see blobs.ts
 * tmp/                             unfinished and removed directories; emptied at start
 * ```
 *
 * Blobs and layers are durable before the record that names them, and a record is removed durably before its layers.
 * Each record has a mirror.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
} from "node:fs";
import { basename, join } from "node:path";
import * as v from "valibot";
import { errorMessage, formatVersions, type World } from "#lib/base/index.ts";
import { type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import { removeTree } from "#lib/linux/io.ts";
import {
  isWellFormed,
  makeDirectorySync,
  mirrorPathOf,
  removeDurablySync,
  renameDurablySync,
  replaceFileSync,
  withoutMirrorSuffix,
  writeMirror,
} from "#lib/base/io.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { repairFromMirror } from "#lib/scrub/io.ts";
import type { ImageProcessConfig } from "../embedded/process-spec.ts";
import type { DirectoryAttributes } from "../embedded/records.ts";
import { readRecord } from "../read-record.ts";
import { inheritedDirectories, LayeredRootfs } from "./layered-rootfs.ts";
import { digestPattern } from "./reference.ts";
import type { ImageHealthcheck, ImageStatus } from "../types.ts";

const imageRecordSchema = v.object({
  version: v.number(),
  id: v.string(),
  repoTags: v.array(v.string()),
  repoDigests: v.array(v.string()),
  /** The numbers of the layer directories, lowest first. */
  layers: v.array(v.number()),
  sizeBytes: v.number(),
  process: opaqueObject<ImageProcessConfig>(),
  tcpPorts: v.array(v.number()),
  healthcheck: v.optional(opaqueObject<ImageHealthcheck>()),
  directories: v.optional(v.array(opaqueObject<DirectoryAttributes>())),
  /** The digests of the image's original files. A pulled image has none. */
  blobs: v.optional(v.array(v.string())),
  /** The subset of `repoTags` that was copied from other nodes. */
  copiedTags: v.optional(v.array(v.string())),
  /** Tags that were loaded or copied instead of pulled. `loadedTagsOf` omits those that the image no longer has. */
  loadedTags: v.array(v.string()),
});
export type ImageRecord = Infer<typeof imageRecordSchema>;

const layerRecordSchema = v.object({
  diffId: v.string(),
  bytes: v.number(),
  /** See `UntarResult`. */
  impliedDirectories: v.optional(v.array(v.string())),
  /** See `checksumTree`. */
  checksum: v.string(),
});
export type LayerRecord = Infer<typeof layerRecordSchema>;

export interface StoredLayer extends Omit<LayerRecord, "impliedDirectories"> {
  readonly number: number;
}

export interface ImageStoreOptions {
  readonly world: World;
  readonly directory: string;
  /** Returns the layers of existing containers, which outlive their image. */
  readonly inUse: () => ReadonlySet<number>;
  readonly repairs?: RepairLog | undefined;
}

/** Stands for a layer whose record is lost. It matches no digest and no checksum. */
const unknownLayer: LayerRecord = { diffId: "", bytes: 0, checksum: "" };

export class ImageStore {
  /** The numbers of the layers that are missing, or have failed their last verification. */
  readonly damagedLayers = new Set<number>();
  /** The IDs of the images whose records were unreadable at the start. Their files are kept until `dropUnreadable`. */
  readonly unreadable = new Set<string>();
  readonly #repairs: RepairLog | undefined;
  #unpinLeftovers: (() => void) | undefined;
  readonly #world: World;
  readonly #directory: string;
  readonly #images = new Map<string, ImageRecord>();
  /** Layers by number. A replaced layer stays here until its last container is removed. */
  readonly #layers = new Map<number, StoredLayer>();
  /** Reference counts of layers that a running pull needs but no record references yet. */
  readonly #pinned = new Map<number, number>();
  readonly #inUse: () => ReadonlySet<number>;
  readonly #deletions = new Set<Promise<void>>();
  /** Error messages by path. */
  readonly #failedDeletions = new Map<string, string>();
  #nextLayer = 1;

  constructor(options: ImageStoreOptions) {
    this.#world = options.world;
    this.#directory = options.directory;
    this.#inUse = options.inUse;
    this.#repairs = options.repairs;
  }

  load(): void {
    for (const name of ["records", "layers", "tmp"]) makeDirectorySync(join(this.#directory, name));
    for (const name of readdirSync(join(this.#directory, "tmp"))) this.discard(join(this.#directory, "tmp", name));
    this.#images.clear();
    this.#layers.clear();
    this.#loadImages();
    this.#loadLayers();
    if (this.unreadable.size > 0) this.#unpinLeftovers = this.pin([...this.#layers.keys()]);

    // A pulled image has no blobs to unpack again. Without its record, the kubelet pulls it again.
    for (const { id, layers, blobs = [] } of this.list()) {
      if (blobs.length === 0 && layers.some((number) => this.damagedLayers.has(number)))
        this.#dropRecord(id, "a layer is missing");
    }
    // After a crash in `putImage`, two images may have the same tag. Either image may keep the tag, because the move
    // was never acknowledged.
    for (const id of this.#images.keys()) this.#removeTagsFromOthers(this.#images.get(id)!);
  }

  #loadImages(): void {
    const directory = join(this.#directory, "records");
    for (const name of new Set(readdirSync(directory).map(withoutMirrorSuffix))) {
      const path = join(directory, name);
      const record = name.endsWith(".json") ? this.#repairAndRead(imageRecordSchema, path, "imageRecord") : undefined;
      const id = `sha256:${basename(name, ".json")}`;
      if (record) this.#images.set(record.id, record);
      else if (digestPattern.test(id) && existsSync(path)) this.unreadable.add(id);
      else for (const each of [path, mirrorPathOf(path)]) rmSync(each, { force: true });
    }
  }

  #loadLayers(): void {
    const present = readdirSync(join(this.#directory, "layers")).flatMap(
      (name) => /^\d+/.exec(name)?.map(Number) ?? [],
    );
    const needed = new Set([...this.list().flatMap(({ layers }) => layers), ...this.#inUse()]);
    for (const number of new Set([...present, ...needed])) {
      this.#nextLayer = Math.max(this.#nextLayer, number + 1);
      const record = this.#repairAndRead(layerRecordSchema, this.#layerRecordPath(number));
      if (record === undefined && !needed.has(number)) {
        this.discard(this.layerPath(number));
        continue;
      }
      this.#remember(number, record ?? unknownLayer);
      if (record === undefined) this.damagedLayers.add(number);
    }
    this.checkPresence([...this.#layers.keys()]);
  }

  #repairAndRead<S extends v.GenericSchema>(schema: S, path: string, format?: "imageRecord"): Infer<S> | undefined {
    try {
      const { state, text } = repairFromMirror(path, this.#repairs);
      if (state === "unmirrored" && isWellFormed(path, text)) writeMirror(path, text);
    } catch (error) {
      // The mirror is read instead, and the next scrub tries again.
      this.#world.log.warn("failed to repair an image record", { path, error });
    }
    return readRecord(schema, path, format);
  }

  /** Repairs the records of a running node. A layer whose record is lost counts as damaged. */
  async scrubRecords(rest?: () => Promise<void>): Promise<void> {
    // A Map's iterator skips the entries that are removed during a pause.
    for (const image of this.#images.values()) {
      const path = this.#recordPath(image.id);
      if (!this.#repairAndRead(imageRecordSchema, path, "imageRecord")) {
        this.#repairs?.quarantine(path);
        this.#write(image);
        this.#repairs?.report({ path, damage: "missing or unreadable", source: "memory" });
      }
      await rest?.();
    }

    for (const number of this.#layers.keys()) {
      if (!this.#repairAndRead(layerRecordSchema, this.#layerRecordPath(number))) {
        this.#remember(number, unknownLayer);
        this.damagedLayers.add(number);
      }
      await rest?.();
    }
  }

  /** Marks the layers whose directories are gone as damaged. */
  checkPresence(numbers: readonly number[]): void {
    for (const number of numbers) if (!existsSync(this.layerPath(number))) this.damagedLayers.add(number);
  }

  /** Gives up the records that are still unreadable, and the layers that only they may have needed. */
  dropUnreadable(): void {
    for (const id of this.unreadable) this.#dropRecord(id, "unreadable");
    this.unreadable.clear();
    this.#unpinLeftovers?.();
    this.#unpinLeftovers = undefined;
  }

  #dropRecord(id: string, damage: string): void {
    const path = this.#recordPath(id);
    this.#images.delete(id);
    this.#repairs?.quarantine(path);
    removeDurablySync(path);
    this.#repairs?.report({ path, damage, source: "blobs" });
  }

  list(): readonly ImageRecord[] {
    return [...this.#images.values()];
  }

  get(id: string): ImageRecord | undefined {
    return this.#images.get(id);
  }

  /** Finds by canonical `name:tag` or `name@digest`. */
  findByName(name: string): ImageRecord | undefined {
    return this.list().find((image) => image.repoTags.includes(name) || image.repoDigests.includes(name));
  }

  /** Finds an image by its full ID or a prefix of at least 12 digits, with or without `sha256:`. */
  findById(text: string): ImageRecord | undefined {
    const hex = text.replace(/^sha256:/, "");
    if (!/^[0-9a-f]{12,64}$/.test(hex)) return undefined;
    const found = this.list().filter((image) => image.id.startsWith(`sha256:${hex}`));
    return found.length === 1 ? found[0] : undefined;
  }

  layerPath(number: number): string {
    return join(this.#directory, "layers", String(number));
  }

  /** Returns an empty directory on the same file system. */
  temporary(): string {
    const path = join(this.#directory, "tmp", this.#world.random.uuid());
    mkdirSync(path, { mode: 0o755 });
    return path;
  }

  layer(number: number): StoredLayer | undefined {
    return this.#layers.get(number);
  }

  /** Returns the newest layer with this digest. */
  findLayer(diffId: string): StoredLayer | undefined {
    const copies = [...this.#layers.values()].filter((layer) => layer.diffId === diffId);
    return copies.toSorted((a, b) => a.number - b.number).at(-1);
  }

  /**
   * Moves a finished, durable directory into the store. In all images, the new layer replaces any layer with the same
   * digest. Existing containers keep the old directory, because the layers of a mounted overlay must not change.
   */
  addLayer(directory: string, layer: LayerRecord): void {
    const number = this.#nextLayer++;
    renameDurablySync(directory, this.layerPath(number));
    writeRecord(this.#layerRecordPath(number), layer);
    this.#remember(number, layer);
    const isReplaced = (each: number): boolean => this.#layers.get(each)?.diffId === layer.diffId;
    for (const image of this.list().filter(({ layers }) => layers.some(isReplaced))) {
      this.#write({ ...image, layers: image.layers.map((each) => (isReplaced(each) ? number : each)) });
    }
  }

  #remember(number: number, { diffId, bytes, checksum }: LayerRecord): void {
    this.#layers.set(number, { number, diffId, bytes, checksum });
  }

  /** Keeps layers from being collected until the returned function is called. */
  pin(numbers: readonly number[]): () => void {
    const change = (by: number) => {
      for (const number of numbers) {
        const count = (this.#pinned.get(number) ?? 0) + by;
        if (count > 0) this.#pinned.set(number, count);
        else this.#pinned.delete(number);
      }
    };
    change(1);
    return () => change(-1);
  }

  /** Adds names to an image. If another image has one of the tags, the tag moves to this image. */
  putImage(image: Omit<ImageRecord, "version" | "loadedTags">): void {
    const existing = this.#images.get(image.id);
    this.#write({
      ...image,
      version: formatVersions.imageRecord.writes,
      repoTags: [...new Set([...(existing?.repoTags ?? []), ...image.repoTags])],
      repoDigests: [...new Set([...(existing?.repoDigests ?? []), ...image.repoDigests])],
      blobs: [...new Set([...(existing?.blobs ?? []), ...(image.blobs ?? [])])],
      copiedTags: [
        ...(existing?.copiedTags ?? []).filter((tag) => !image.repoTags.includes(tag)),
        ...(image.copiedTags ?? []),
      ],
      loadedTags: [
        ...(existing ? loadedTagsOf(existing) : []).filter((tag) => !image.repoTags.includes(tag)),
        ...(image.blobs ? image.repoTags : []),
      ],
    });
    // This comes last, so that a crash leaves a tag on two images rather than on none.
    this.#removeTagsFromOthers(image);
  }

  /** The first blob must be a manifest. */
  setBlobs(image: ImageRecord, blobs: readonly string[]): void {
    this.#write({ ...image, blobs });
  }

  #removeTagsFromOthers({ id, repoTags }: Pick<ImageRecord, "id" | "repoTags">): void {
    for (const other of this.list()) {
      const kept = other.repoTags.filter((tag) => !repoTags.includes(tag));
      if (other.id !== id && kept.length < other.repoTags.length) this.#write({ ...other, repoTags: kept });
    }
  }

  /** Renames a copied image, taking the new name from any other image that has it. */
  renameCopy(from: string, to: string): void {
    const image = this.findByName(from);
    if (!image) return;
    this.putImage({ ...image, repoTags: [to], copiedTags: [to] });
    this.untag(image.id, from);
  }

  /** Removes one name. Removing an image's last name removes the image. */
  untag(id: string, name: string): void {
    const image = this.#images.get(id);
    if (!image) return;
    const repoTags = image.repoTags.filter((tag) => tag !== name);
    const repoDigests = image.repoDigests.filter((digest) => digest !== name);
    if (repoTags.length === 0 && (repoDigests.length === 0 || image.repoTags.includes(name))) this.remove(id);
    else this.#write({ ...image, repoTags, repoDigests });
  }

  remove(id: string): void {
    if (!this.#images.delete(id)) return;
    removeDurablySync(this.#recordPath(id));
    this.collect();
  }

  /** Removes layers that no image, container or running pull needs. `among` limits that to the copies of one layer. */
  collect(among?: { readonly diffId: string }): void {
    const needed = new Set([...this.list().flatMap((image) => image.layers), ...this.#inUse(), ...this.#pinned.keys()]);
    for (const { number, diffId } of this.#layers.values()) {
      if (needed.has(number) || (among && among.diffId !== diffId)) continue;
      this.#layers.delete(number);
      this.damagedLayers.delete(number);
      removeDurablySync(this.#layerRecordPath(number));
      this.discard(this.layerPath(number));
    }
  }

  /**
   * Returns a small file from the image, or an empty string if it does not exist. Follows symlinks within the image.
   */
  readFile(layers: readonly number[], path: string): string {
    const root = new LayeredRootfs(layers.toReversed().map((number) => this.layerPath(number)));
    const file = root.find(root.resolve(path));
    return file?.stats.isFile() ? readSmallFile(file.path) : "";
  }

  /** `layers` is ordered lowest first. */
  inheritedDirectories(layers: readonly number[]): readonly DirectoryAttributes[] {
    return inheritedDirectories(
      layers.toReversed().map((number) => ({
        path: this.layerPath(number),
        implied: readRecord(layerRecordSchema, this.#layerRecordPath(number))?.impliedDirectories ?? [],
      })),
    );
  }

  #write(image: ImageRecord): void {
    const path = this.#recordPath(image.id);
    if (this.unreadable.has(image.id)) this.#repairs?.quarantine(path);
    const before = this.#images.get(image.id)?.layers ?? [];
    writeRecord(path, image);
    this.#images.set(image.id, image);

    const isDropped = (number: number) => this.list().every(({ layers }) => !layers.includes(number));
    for (const number of new Set(before.filter((each) => this.damagedLayers.has(each) && isDropped(each))))
      this.#repairs?.report({ path: this.layerPath(number), damage: "missing or changed files", source: "blobs" });
    if (this.unreadable.delete(image.id)) this.#repairs?.report({ path, damage: "unreadable", source: "blobs" });
  }

  #recordPath(id: string): string {
    return join(this.#directory, "records", `${id.replace("sha256:", "")}.json`);
  }

  #layerRecordPath(number: number): string {
    return join(this.#directory, "layers", `${number}.json`);
  }

  /** Renames the directory immediately and deletes it in the background. */
  discard(path: string): void {
    const aside = join(this.#directory, "tmp", `gone-${this.#world.random.uuid()}`);
    try {
      renameSync(path, aside);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
      throw error;
    }
    const deletion = removeTree(aside)
      .catch((error: unknown) => {
        this.#world.log.warn("failed to remove an image layer; will retry at the next start", { path: aside, error });
        this.#failedDeletions.set(aside, errorMessage(error));
      })
      .finally(() => this.#deletions.delete(deletion));
    this.#deletions.add(deletion);
  }

  removalFailures(): readonly string[] {
    for (const path of this.#failedDeletions.keys()) if (!existsSync(path)) this.#failedDeletions.delete(path);
    return Array.from(
      this.#failedDeletions,
      ([path, reason]) => `failed to remove the image layer ${path}: ${reason}; fix the cause, and delete it`,
    );
  }

  /** Waits until all background deletions have freed their space. */
  async deleted(): Promise<void> {
    await Promise.all(this.#deletions);
  }
}

function writeRecord(path: string, record: ImageRecord | LayerRecord): void {
  const text = JSON.stringify(record);
  replaceFileSync(path, text);
  writeMirror(path, text);
}

export function loadedTagsOf({ repoTags, loadedTags }: ImageRecord): readonly string[] {
  return repoTags.filter((tag) => loadedTags.includes(tag));
}

export function imageStatusOf(image: ImageRecord): ImageStatus {
  const { id, repoTags, repoDigests, sizeBytes, copiedTags = [], tcpPorts, healthcheck } = image;
  const { volumes } = image.process;
  // Pin an image that was loaded on this node for as long as the image has the loaded tag, even if the image was also
  // pulled under another name.
  const pinned = loadedTagsOf(image).some((tag) => !copiedTags.includes(tag));
  return {
    id,
    repoTags,
    repoDigests,
    sizeBytes,
    pinned,
    user: image.process.user,
    ...(tcpPorts.length > 0 && { tcpPorts }),
    ...(healthcheck && { healthcheck }),
    ...(volumes && { volumes }),
  };
}

const smallFileBytesMax = 1024 * 1024;

function readSmallFile(path: string): string {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  try {
    const buffer = Buffer.alloc(Math.min(fstatSync(fd).size, smallFileBytesMax));
    return buffer.toString("utf8", 0, readSync(fd, buffer, 0, buffer.byteLength, 0));
  } finally {
    closeSync(fd);
  }
}
