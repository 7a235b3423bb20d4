/**
 * Distinguishes tolerations that admission added from those the user wrote. Only the former are extended for a pod that
 * is pinned to one node (docs/internals/nodes.md#pinned-pods).
 */
import type { Draft } from "#api/meta/object.ts";
import type { Pod, Toleration } from "#api/types/core.v1.ts";

export const notReadyTaint = "node.kubernetes.io/not-ready";
export const unreachableTaint = "node.kubernetes.io/unreachable";

/**
 * Lists the added tolerations as comma-separated `KEY=SECONDS`. A toleration whose seconds were later changed no longer
 * matches.
 */
export const defaultTolerationsAnnotation = "kubun.dev/default-tolerations";

/** Upstream's default, which kubun uses for pods that no controller would replace, or that run to completion. */
export const upstreamTolerationSeconds = 300;

/**
 * The value of a missing annotation. Bare pods need no annotation, which tools such as OpenTofu would report as drift.
 */
export const impliedDefaultTolerations = `${notReadyTaint}=${upstreamTolerationSeconds},${unreachableTaint}=${upstreamTolerationSeconds}`;

const entryOf = ({ key, tolerationSeconds }: Toleration): string => `${key}=${tolerationSeconds}`;

export const formatDefaultTolerations = (added: readonly Toleration[]): string => added.map(entryOf).join();

export function isDefaultToleration({ metadata }: Draft<Pod>, toleration: Toleration): boolean {
  const entries = metadata.annotations?.[defaultTolerationsAnnotation] ?? impliedDefaultTolerations;
  return entries.split(",").includes(entryOf(toleration));
}
