/** The work of `agent image`. An image that arrives on this node becomes known to all nodes. */
import type { ImportOptions } from "#node/runtime/images/index.ts";
import type { EmbeddedImages } from "#node/runtime/io.ts";
import type { ClusterImages } from "./cluster-images.ts";

export const imageCommands = (images: EmbeddedImages, shared: ClusterImages) => ({
  list: () => images.list(),
  pull: (reference: string) => shared.pull(reference, {}),
  remove: (reference: string) => shared.remove(reference),
  load: (path: string) => shared.publishing((hooks) => images.load(path, hooks)),
  import: (path: string, options: ImportOptions) =>
    shared.publishing((hooks) => images.import(path, { ...options, ...hooks })),
  buildSelf: () => shared.publishing((hooks) => images.buildSelf(hooks)),
});

export type ImageCommands = ReturnType<typeof imageCommands>;
