/** Which image a name means on this node, and which nodes may have it. */
import type { ClusterImage } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { crc32 } from "#lib/base/index.ts";
import type { TaggedImage } from "#node/runtime/images/index.ts";

/** `docker.io/library/web:1` → `docker-io-library-web-1-amd64-1a2b3c4d`. The checksum tells `a/b` from `a-b`. */
export function objectNameOf(reference: string, architecture: string): string {
  const words = reference.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const checksum = crc32(new TextEncoder().encode(reference)).toString(16).padStart(8, "0");
  return `${words.slice(0, 200).replace(/^-|-$/g, "")}-${architecture}-${checksum}`;
}

/** `other` means that the name does not mean the image of the cluster here. `missing` includes an older version. */
export type NameState = "present" | "missing" | "other";

export function stateOf(entry: ClusterImage | undefined, local: TaggedImage | undefined): NameState {
  if (entry === undefined) return "other";
  if (local?.id === entry.spec.id) return "present";
  // A worker cannot replace what the administrator of this machine has loaded.
  return local === undefined || local.isCopy || entry.spec.nodeRole === "server" ? "missing" : "other";
}

export interface Peer {
  readonly nodeName: string;
  readonly address: string;
  readonly port: number;
}

/** Each peer that is silent costs a time limit. */
const peersMax = 8;

/**
 * First come the nodes that list the name in their status, in random order, so that the first node does not serve all
 * others. Then comes the node on which the image was loaded. Any others follow, because a status is late and has only
 * 50 images.
 */
export function peersOf({ spec }: ClusterImage, shuffled: readonly Node[], own: string): readonly Peer[] {
  const others = shuffled.filter(({ metadata }) => metadata.name !== own);
  const origin = others.filter(({ metadata }) => metadata.name === spec.nodeName);
  const ready = others.filter(isReady);
  const listing = ready.filter(({ status }) => status?.images?.some(({ names }) => names?.includes(spec.reference)));
  const order = new Set([...listing.slice(0, peersMax / 2), ...origin.filter(isReady), ...ready]);
  return [...new Set([...[...order].slice(0, peersMax - 1), ...origin])].flatMap(({ metadata, status }) => {
    const address = status?.addresses?.find(({ type }) => type === "InternalIP")?.address;
    const port = status?.daemonEndpoints?.kubeletEndpoint?.Port;
    return address && port ? [{ nodeName: metadata.name!, address, port }] : [];
  });
}

function isReady({ status }: Node): boolean {
  return status?.conditions?.some((each) => each.type === "Ready" && each.status === "True") ?? false;
}
