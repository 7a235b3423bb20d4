/**
 * The nodes that announce the address of a load balancer: the first one does, and the second one takes over when the
 * machine of the first one is silent. The leader chooses them.
 */
import type { Service } from "#api/types/core.v1.ts";

export const announcersAnnotation = "kubun.dev/announced-by";

export const announcersOf = ({ metadata }: Service): readonly string[] =>
  metadata.annotations?.[announcersAnnotation]?.split(",") ?? [];
