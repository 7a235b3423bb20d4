/**
 * Each node reports the ClusterImages it holds in a Node annotation. This file also runs in browsers, so it imports
 * only types.
 */
import type { Manifest } from "#api/meta/object.ts";
import type { Node } from "../types/core.v1.ts";
import type { ClusterImage } from "./cluster-image.ts";

export const imageReportAnnotation = "kubun.dev/loaded-images";
/** ClusterImage annotation: when an image was last loaded under this name. */
export const loadedAtAnnotation = "kubun.dev/loaded-at";

/** Images are identified by `imageKey`. */
export interface ImageReport {
  /** Images whose original files are all on the node. */
  readonly stored: ReadonlySet<string>;
  /** Why the node could not copy an image. */
  readonly failures: ReadonlyMap<string, string>;
  /** When the node started copying images. Absent if it has all the images it should have. */
  readonly copyingSince: string | undefined;
}

/** Returns a prefix of the manifest digest. It is used only to count copies, not to verify them. */
export const imageKey = ({ spec }: ClusterImage): string => spec.digest.slice("sha256:".length, "sha256:".length + 12);

/** Limits a report to about 80 KB, because every node keeps all Node objects in memory. */
const heldMax = 5_000;
const failuresMax = 20;
const failureLengthMax = 300;

export function formatImageReport({ stored, failures, copyingSince }: ImageReport): string {
  const shortened = [...failures].slice(0, failuresMax).map(([key, text]) => [key, text.slice(0, failureLengthMax)]);
  return JSON.stringify({
    stored: [...stored].sort().slice(0, heldMax),
    failures: Object.fromEntries(shortened),
    copyingSince,
  });
}

const reports = new WeakMap<Node, ImageReport | undefined>();

/** Returns undefined for a node that stores no copies because it does not use the embedded runtime. */
export function imageReportOf(node: Node): ImageReport | undefined {
  if (!reports.has(node)) reports.set(node, parseReport(node.metadata.annotations?.[imageReportAnnotation]));
  return reports.get(node);
}

/** The annotation is untrusted input from the node. */
function parseReport(text: string | undefined): ImageReport | undefined {
  if (text === undefined) return undefined;
  try {
    const { stored, failures, copyingSince } = JSON.parse(text) as Record<string, never>;
    return {
      stored: new Set<string>(stored),
      failures: new Map(Object.entries(failures ?? {}).map(([key, why]) => [key, String(why)])),
      copyingSince: typeof copyingSince === "string" ? copyingSince : undefined,
    };
  } catch {
    return undefined;
  }
}

export function nodeHasImage(node: Node, image: ClusterImage): boolean {
  return imageReportOf(node)?.stored.has(imageKey(image)) ?? false;
}

/** Returns why the node cannot receive a copy of the image now, or undefined if it can. */
export function imageCopyBlockerOf(node: Node, { spec }: ClusterImage): string | undefined {
  const { conditions = [], nodeInfo } = node.status ?? {};
  const isTrue = (type: string) => conditions.some((each) => each.type === type && each.status === "True");
  if (!isTrue("Ready")) return "is not ready";
  if (nodeInfo?.architecture !== spec.architecture) return `has no ${spec.architecture} processor`;
  if (imageReportOf(node) === undefined) return "does not use the embedded runtime";
  return isTrue("DiskPressure") ? "is short of disk space" : undefined;
}

/** Serves `LoadedImage` lists, also to users with only namespaced permissions. */
export const loadedImagesPath = "/kubun/v1/images";

export interface LoadedImage extends Manifest<ClusterImage> {
  readonly status: {
    /** The ready nodes that report a copy. */
    readonly nodes: readonly string[];
    /** Also true while the node that has just loaded the image is yet to report it. */
    readonly isAvailable: boolean;
  };
}
