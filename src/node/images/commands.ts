/** Implements the `agent image` commands on the node. Images added to this node are published to the cluster. */
import type { ImageSelection } from "#api/index.ts";
import {
  normalizeImageName,
  type ImportOptions,
  type PushedImage,
  type SkippedImage,
} from "#node/runtime/images/index.ts";
import type { EmbeddedImages } from "#node/runtime/io.ts";
import type { ClusterImages, FinishedPush } from "./cluster-images.ts";
import { restoredNameOf } from "./plan.ts";

/** Writes all of `bytes` to the Unix socket at `path`. */
type Send = (path: string, bytes: AsyncIterable<Uint8Array>) => Promise<void>;

export const imageCommands = (images: EmbeddedImages, shared: ClusterImages, send: Send) => ({
  list: () => shared.list(),
  async pull(reference: string) {
    if (
      (await shared.stateOf(reference)) === "other" &&
      images.tags().get(normalizeImageName(reference) ?? "")?.isLoaded
    ) {
      throw new Error(`${reference} was loaded on this node, and a pull would replace it; remove it first`);
    }
    return shared.pull(reference, { mustVerify: true });
  },
  verify: ({ timeMsMax }: { readonly timeMsMax?: number | undefined }) => shared.scrubber.scrubNow(timeMsMax),
  save: (references: readonly string[], socket: string) => send(socket, shared.archive(references)),
  /** Like `save`, but skips images that fail, and returns them. */
  async saveUsable(references: readonly string[], socket: string): Promise<readonly SkippedImage[]> {
    const skipped: SkippedImage[] = [];
    await send(
      socket,
      shared.archiveUsable(references, (image) => skipped.push(image)),
    );
    return skipped;
  },
  /** Like `load`, but for the archive of a backup. Skips images that fail. */
  async loadUsable(path: string, selection?: ImageSelection) {
    const skipped: SkippedImage[] = [];
    const rename = (name: string) => {
      if (!selection) return name;
      const restored = restoredNameOf(name, selection);
      return restored === undefined || shared.has(restored) ? undefined : restored;
    };
    const loaded = await shared.publishing(
      (hooks) => images.load(path, { ...hooks, rename, onSkipped: (image) => skipped.push(image) }),
      { isRestore: true },
    );
    return { ...loaded, skipped };
  },
  remove: (reference: string) => shared.remove(reference),
  load: (path: string) => shared.publishing((hooks) => images.load(path, hooks)),
  import: (path: string, options: ImportOptions) =>
    shared.publishing((hooks) => images.import(path, { ...options, ...hooks })),
  stage: (image: PushedImage) => shared.stage(image),
  finishPush: (push: FinishedPush) => shared.finishPush(push),
  removeEnded: (reference: string) => shared.removeEnded(reference),
  pushed: () => shared.pushed(),
  blobPath: async (digest: string, prefix?: string) => images.blobPath(digest, prefix),
  buildSelf: () => shared.publishing((hooks) => images.buildSelf(hooks)),
});

export type ImageCommands = ReturnType<typeof imageCommands>;
