/**
 * The nodes that announce a load balancer address: a primary, and a standby that takes over if the primary stops
 * responding. The leader chooses them.
 */
import type { Draft } from "#api/meta/object.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import { type Cidr, parseCidr } from "#lib/base/index.ts";

export const announcersAnnotation = "kubun.dev/announced-by";

export const announcingNodesOf = ({ metadata }: Draft<Service>): readonly string[] =>
  metadata.annotations?.[announcersAnnotation]?.split(",") ?? [];

/** In a multi-node cluster, each node lists its interfaces' networks in this annotation, separated by commas. */
export const networkSegmentsAnnotation = "kubun.dev/network-segments";
export const networkSegmentsMax = 16;

/** Returns the networks that the node's announcements reach, or undefined if it has not reported them. */
export const networkSegmentsOf = ({ metadata }: Draft<Node>): readonly Cidr[] | undefined =>
  metadata.annotations?.[networkSegmentsAnnotation]
    ?.split(",", networkSegmentsMax)
    .flatMap((each) => parseCidr(each) ?? []);
