/**
 * What nodes know about each other. All of this information comes from the Node objects, so both ends of a path plan
 * from the same data.
 */
import * as v from "valibot";
import { dictionary, type Infer } from "#lib/base/schema/index.ts";

const networkModes = ["auto", "routes", "vxlan", "wireguard"] as const;
export type NetworkMode = (typeof networkModes)[number];

export interface MeshMember {
  readonly name: string;
  /**
   * Only servers act as relays. A relay can read and forge the traffic that it forwards, and a server holds all cluster
   * keys anyway.
   */
  readonly isServer: boolean;
  readonly isRemote: boolean;
  readonly isReady: boolean;
  /** Assigned by the servers, so a node cannot forge them. Never empty. */
  readonly podCidrs: readonly string[];
  /** The InternalIPs. Never empty. */
  readonly addresses: readonly string[];
  /** Addresses that may reach the node through NAT. */
  readonly publicAddresses: readonly string[];
  /** The address at which the node reaches each server. */
  readonly serverAddresses: Readonly<Record<string, string>>;
  /** Nodes that share one of these labels are assumed to have no NAT between them. */
  readonly sites: readonly string[];
  /** Absent until the node has seen another node. */
  readonly record?: NetworkRecord | undefined;
}

/**
 * Every IPv4 path supports the minimum (RFC 791). The maximum is needed because an interface's MTU can exceed the
 * largest IP packet.
 */
export const mtuRange = { min: 576, max: 65_000 } as const;

const mtuSchema = v.pipe(v.number(), v.integer(), v.minValue(mtuRange.min), v.maxValue(mtuRange.max));

/** Accepts only canonical base64, so that equal keys are equal strings. */
const keySchema = v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/));

const publicKeySchema = v.object({
  key: keySchema,
  /** Proves that the node has the private key. */
  proof: v.string(),
});
export type PublicKey = Infer<typeof publicKeySchema>;

/** Maps a peer's name to the path MTU, or to 0 if probes get no reply. */
const measurementsSchema = dictionary(v.union([v.literal(0), mtuSchema]));
export type PathMeasurements = Infer<typeof measurementsSchema>;

/** The record that each node publishes. Its size does not grow with the cluster. */
const networkRecordSchema = v.object({
  mode: v.picklist(networkModes),
  /** `segment` is the subnet of the node's first address, and `mtu` is its pod MTU. */
  segment: v.string(),
  mtu: mtuSchema,
  /** X25519 public key that authenticates probes. */
  probeKey: keySchema,
  wireguard: v.optional(v.object({ ...publicKeySchema.entries, inKernel: v.boolean() })),
  /**
   * Absent up to 6773f193d, which sends unencrypted traffic to any address. `inherited` marks a node that was upgraded
   * from such a version.
   */
  publicPaths: v.optional(v.picklist(["encrypted", "inherited"])),
  /** Results of probes over plain routes, with pod addresses and no tunnel. */
  routes: measurementsSchema,
  /** Results of probes on the tunnel port. */
  tunnels: measurementsSchema,
});
export type NetworkRecord = Infer<typeof networkRecordSchema>;

export const endpointSchema = v.object({
  address: v.string(),
  port: v.number(),
});
export type Endpoint = Infer<typeof endpointSchema>;

/** Returns undefined for an invalid record, and drops unknown fields. A node can write anything to its own Node. */
export function parseNetworkRecord(text: string): NetworkRecord | undefined {
  const { success, output } = v.safeParse(v.pipe(v.string(), v.parseJson(), networkRecordSchema), text);
  return success ? output : undefined;
}

/** A node that has not measured its paths to the servers has no site labels, and is assumed not to be behind NAT. */
export const inSameSite = (a: MeshMember, b: MeshMember): boolean =>
  a.sites.length === 0 || b.sites.length === 0 || a.sites.some((site) => b.sites.includes(site));
