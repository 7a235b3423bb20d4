/**
 * The nodes that announce the address of a load balancer: the first one does, and the second one takes over when the
 * machine of the first one is silent. The leader chooses them.
 */
import type { Node, Service } from "#api/types/core.v1.ts";
import { type Cidr, parseCidr } from "#lib/base/index.ts";

export const announcersAnnotation = "kubun.dev/announced-by";

export const announcersOf = ({ metadata }: Service): readonly string[] =>
  metadata.annotations?.[announcersAnnotation]?.split(",") ?? [];

/** Each node of a cluster with several lists the networks of its devices in this annotation, with commas. */
export const segmentsAnnotation = "kubun.dev/segments";
export const segmentsMax = 16;

/** Returns the networks in which the node's announcements are heard, or undefined if the node has not named them. */
export const segmentsOf = ({ metadata }: Node): readonly Cidr[] | undefined =>
  metadata.annotations?.[segmentsAnnotation]?.split(",", segmentsMax).flatMap((each) => parseCidr(each) ?? []);
