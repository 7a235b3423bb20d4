import type { Node } from "../types/core.v1.ts";

/** The pods of a Node that has this label, with the value `true`, stay there while it is silent or not ready. */
export const keepPodsLabel = "kubun.dev/keep-pods";

export const keepsPods = (node: Node | undefined): boolean => node?.metadata.labels?.[keepPodsLabel] === "true";
