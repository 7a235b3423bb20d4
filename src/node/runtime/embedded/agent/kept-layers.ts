/**
 * Writable layers that outlive their containers. Each is a directory named `POD_IMAGE_SCOPE`, so there is no record that
 * a power cut could lose, and one rename hands a layer to another pod.
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { makeDirectorySync, renameDurablySync } from "#lib/base/io.ts";
import { measureDiskUsage, removeTree } from "#lib/linux/io.ts";
import { type KeptFiles, type KeptLayer, type KeptLayers, RuntimeError } from "../../types.ts";

const namePattern = /^([\w-]+)_([0-9a-f]{64})_([0-9a-f]{32})$/;
const removedSuffix = ".removed";

export class KeptLayerStore implements KeptLayers {
  readonly #directory: string;
  readonly #isInUse: (id: string) => boolean;

  /** @param isInUse returns true if a container runs on the layer, or is about to */
  constructor(directory: string, isInUse: (id: string) => boolean) {
    this.#directory = directory;
    this.#isInUse = isInUse;
  }

  pathOf(id: string): string {
    return join(this.#directory, id);
  }

  /**
   * Returns the ID of the container's layer: the one that it had, or else its first predecessor's, or else a new one.
   *
   * @throws RuntimeError `Busy` while another container uses that layer
   */
  claim(podUid: string, container: string, imageId: string, { scope, predecessors }: KeptFiles): string {
    const hash = createHash("sha256").update(`${scope}/${container}`).digest("hex").slice(0, 32);
    const idOf = (uid: string): string => `${uid}_${imageId.replace("sha256:", "")}_${hash}`;
    const id = idOf(podUid);
    const found = [id, ...predecessors.map(idOf)].find(
      (each) => namePattern.test(each) && existsSync(this.pathOf(each)),
    );
    if (found !== undefined && this.#isInUse(found))
      throw new RuntimeError("Busy", "the previous container, whose files this one takes over, still runs");
    makeDirectorySync(this.#directory);
    if (found === undefined) makeDirectorySync(this.pathOf(id), 0o755);
    else if (found !== id) renameDurablySync(this.pathOf(found), this.pathOf(id));
    return id;
  }

  list(): readonly KeptLayer[] {
    const layers = this.#names().flatMap((id) => {
      const [, podUid, image] = namePattern.exec(id) ?? [];
      return podUid === undefined ? [] : [{ id, podUid, imageId: `sha256:${image}` }];
    });
    return layers.map((layer) => ({ ...layer, isInUse: this.#isInUse(layer.id) }));
  }

  async measureBytes(id: string): Promise<number> {
    return (await measureDiskUsage(this.pathOf(id), { pauseMs: 0 })).bytes;
  }

  /** Renames first, so that no container can take a layer that is partly deleted. */
  async remove(id: string): Promise<void> {
    const path = this.pathOf(id);
    if (!namePattern.test(id) || this.#isInUse(id) || !existsSync(path)) return;
    const removed = `${path}.${crypto.randomUUID()}${removedSuffix}`;
    renameDurablySync(path, removed);
    await removeTree(removed);
  }

  /** Finishes the removals that a crash has interrupted. */
  async finishRemovals(): Promise<void> {
    for (const name of this.#names())
      if (name.endsWith(removedSuffix) && namePattern.test(name.split(".")[0]!)) await removeTree(this.pathOf(name));
  }

  #names(): readonly string[] {
    return existsSync(this.#directory) ? readdirSync(this.#directory) : [];
  }
}
