/** Pod security and the kubelet agree here on which pods name the loopback address of their node. */
import type { Pod } from "#api/types/core.v1.ts";
import { onLoopbackAnnotation } from "../service/annotations.ts";

/** Returns whether an image reference or an NFS server begins with `localhost` or a loopback address. */
export const namesLoopback = (text: string): boolean => /^(localhost|127(\.\d+){3}|\[?::1\]?)((:\d+)?\/|$)/.test(text);

/** Returns the image references and NFS servers of a pod. Ephemeral containers are left out: adding one cannot annotate the pod. */
export function sourcesOf({ spec }: Pod): readonly string[] {
  const images = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map(({ image }) => image);
  const ofVolumes = (spec?.volumes ?? []).map(({ image, nfs }) => image?.reference ?? nfs?.server);
  return [...images, ...ofVolumes].filter((each) => each !== undefined);
}

/** Returns whether `source`, an image reference or an NFS server, names loopback, and pod security has let the pod do so. */
export const mayUseLoopback = (pod: Pod, source: string): boolean =>
  namesLoopback(source) &&
  pod.metadata.annotations?.[onLoopbackAnnotation] !== "false" &&
  sourcesOf(pod).includes(source);
