/** Detects pods that refer to their node's loopback address. Shared by pod security and the kubelet. */
import type { Draft } from "#api/meta/object.ts";
import { containersOf } from "#api/meta/workloads.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { onLoopbackAnnotation } from "../service/annotations.ts";

/** Returns whether an image reference or an NFS server begins with `localhost` or a loopback address. */
export const hasLoopbackHost = (text: string): boolean =>
  /^(localhost|127(\.\d+){3}|\[?::1\]?)((:\d+)?\/|$)/.test(text);

/**
 * Returns a pod's image references and NFS servers. Ephemeral containers are excluded, because adding one cannot
 * annotate the pod.
 */
export function imagesAndNfsServersOf({ spec }: Draft<Pod>): readonly string[] {
  const images = containersOf(spec).map(({ image }) => image);
  const ofVolumes = (spec?.volumes ?? []).map(({ image, nfs }) => image?.reference ?? nfs?.server);
  return [...images, ...ofVolumes].filter((each) => each !== undefined);
}

/**
 * Reports whether `source`, an image reference or NFS server, is a loopback address that pod security allowed for this
 * pod.
 */
export const mayUseLoopback = (pod: Draft<Pod>, source: string): boolean =>
  hasLoopbackHost(source) &&
  pod.metadata.annotations?.[onLoopbackAnnotation] !== "false" &&
  imagesAndNfsServersOf(pod).includes(source);
