/** Node annotations that describe the network paths between a node's pods and the pods of other nodes. */
import * as v from "valibot";
import type { Node } from "../types/core.v1.ts";

/** Nodes exchange their keys and path measurements through this annotation. */
export const podNetworkAnnotation = "kubun.dev/pod-network";

/** Informational annotation: a JSON list of `PodPath`. */
export const podPathsAnnotation = "kubun.dev/pod-paths";

/** The path to a group of nodes that are all reached in the same manner. */
export interface PodPath {
  /** The encapsulation. `blocked` means that encryption is required but not possible. */
  readonly encapsulation: "routes" | "vxlan" | "wireguard" | "blocked";
  readonly relay?: string | undefined;
  /** Largest pod packet size in bytes. Absent until measured. */
  readonly mtu?: number | undefined;
  /** Whether packets leave the nodes' own network segments unencrypted. */
  readonly unencrypted: boolean;
  /** The first few node names. */
  readonly nodes: readonly string[];
  readonly truncated: boolean;
}

/** Parses the pod paths annotation. Malformed entries are dropped, because nodes write the annotation themselves. */
export function podNetworkPathsOf(node: Node): readonly PodPath[] {
  const text = node.metadata.annotations?.[podPathsAnnotation];
  if (text === undefined) return [];
  const name = v.pipe(v.string(), v.regex(/^[a-z0-9.-]*$/));
  const schema = v.object({
    encapsulation: v.picklist(["routes", "vxlan", "wireguard", "blocked"]),
    relay: v.optional(name),
    mtu: v.optional(v.pipe(v.number(), v.integer())),
    nodes: v.array(name),
  } satisfies Partial<Record<keyof PodPath, unknown>>);
  try {
    return (JSON.parse(text) as readonly PodPath[]).filter((path) => v.is(schema, path));
  } catch {
    return [];
  }
}
