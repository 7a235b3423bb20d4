/** The kernel's WireGuard, over generic netlink (include/uapi/linux/wireguard.h). Keys are written in base64. */
import { ipAddressToBytes, cidrOf, formatIpBytes } from "#lib/base/index.ts";
import { encodeSocketAddress } from "#lib/linux/io.ts";
import { decodeAttributes, decodeAttributeList, type MessageWriter } from "./codec.ts";
import { addressFamilyNumbers } from "./families.ts";
import { isErrno, NETLINK, NetlinkSocket } from "./socket.ts";

const GENL_CTRL = { id: 16, getFamily: 3, familyId: 1, familyName: 2 } as const;
const WG_CMD = { get: 0, set: 1 } as const;
const WGDEVICE_A = { name: 2, privateKey: 3, flags: 5, port: 6, peers: 8 } as const;
const WGDEVICE_F_REPLACE_PEERS = 1;
const WGPEER_A = { key: 1, flags: 3, endpoint: 4, keepalive: 5, allowedIps: 9 } as const;
const WGPEER_F = { remove: 1, replaceAllowedIps: 2 } as const;
const WGALLOWEDIP_A = { family: 1, address: 2, prefixLength: 3 } as const;
/** Maximum allowed-IP ranges per message, because attribute lengths have 16 bits. */
const rangesMax = 1_000;

export interface WireGuardState {
  readonly privateKey: string;
  readonly port: number;
  readonly peers: readonly {
    readonly key: string;
    readonly hasEndpoint: boolean;
    readonly keepaliveSeconds: number;
    readonly allowedIps: readonly string[];
  }[];
}

export interface WireGuardChange {
  /** A new identity also removes all peers. */
  readonly identity: Pick<WireGuardState, "privateKey" | "port"> | undefined;
  /** Applied in order. */
  readonly peers: readonly WireGuardPeerChange[];
}

/** Omitted fields are unchanged. An unknown key creates a peer. */
export interface WireGuardPeerChange {
  readonly key: string;
  readonly isRemoved?: boolean;
  readonly endpoint?: { readonly address: string; readonly port: number } | undefined;
  readonly keepaliveSeconds?: number;
  readonly replacesAllowedIps?: boolean;
  readonly allowedIps?: readonly string[];
}

/** The query makes the kernel load the module if it can. */
export function kernelHasWireGuard(): boolean {
  try {
    using netlink = new NetlinkSocket(NETLINK.generic);
    return findFamily(netlink) > 0;
  } catch (error) {
    if (isErrno(error, "ENOENT", "EPROTONOSUPPORT")) return false;
    throw error;
  }
}

export function readWireGuard(device: string): WireGuardState {
  using netlink = new NetlinkSocket(NETLINK.generic);
  const parts = netlink
    .dump(`read ${device}`, findFamily(netlink), (writer) =>
      header(writer, WG_CMD.get).attributeString(WGDEVICE_A.name, device),
    )
    .map(({ body }) => decodeAttributes(body.subarray(4)));
  // The ranges of one peer can continue in the next message, which repeats only its key.
  const pieces = parts.flatMap((part) => listOf(part.get(WGDEVICE_A.peers)));
  const peers = Array.from(
    Map.groupBy(pieces, (piece) => base64Of(piece.get(WGPEER_A.key))),
    ([key, all]) => ({
      key,
      hasEndpoint: all[0].has(WGPEER_A.endpoint),
      keepaliveSeconds: u16Of(all[0].get(WGPEER_A.keepalive)),
      allowedIps: all
        .flatMap((piece) => listOf(piece.get(WGPEER_A.allowedIps)))
        .map(
          (range) => `${formatIpBytes(range.get(WGALLOWEDIP_A.address)!)}/${range.get(WGALLOWEDIP_A.prefixLength)![0]}`,
        ),
    }),
  );
  return {
    privateKey: base64Of(parts[0]?.get(WGDEVICE_A.privateKey)),
    port: u16Of(parts[0]?.get(WGDEVICE_A.port)),
    peers,
  };
}

export function configureWireGuard(device: string, { identity, peers }: WireGuardChange): void {
  using netlink = new NetlinkSocket(NETLINK.generic);
  const family = findFamily(netlink);
  const set = (body: (writer: MessageWriter) => void) =>
    netlink.change(`configure ${device}`, family, 0, (writer) =>
      body(header(writer, WG_CMD.set).attributeString(WGDEVICE_A.name, device)),
    );
  if (identity !== undefined) {
    set((writer) => {
      writer.attribute(WGDEVICE_A.privateKey, Buffer.from(identity.privateKey, "base64"));
      writer.attributeU16(WGDEVICE_A.port, identity.port).attributeU32(WGDEVICE_A.flags, WGDEVICE_F_REPLACE_PEERS);
    });
  }
  for (const peer of peers.flatMap(inPieces)) {
    set((writer) => writer.nested(WGDEVICE_A.peers, () => writer.nested(0, () => writePeer(writer, peer))));
  }
}

function inPieces(peer: WireGuardPeerChange): readonly WireGuardPeerChange[] {
  const { key, allowedIps = [] } = peer;
  if (allowedIps.length <= rangesMax) return [peer];
  return [
    { ...peer, allowedIps: allowedIps.slice(0, rangesMax) },
    ...inPieces({ key, allowedIps: allowedIps.slice(rangesMax) }),
  ];
}

function writePeer(writer: MessageWriter, peer: WireGuardPeerChange): void {
  const { key, isRemoved, endpoint, keepaliveSeconds, replacesAllowedIps, allowedIps = [] } = peer;
  writer.attribute(WGPEER_A.key, Buffer.from(key, "base64"));
  writer.attributeU32(
    WGPEER_A.flags,
    (isRemoved ? WGPEER_F.remove : 0) | (replacesAllowedIps ? WGPEER_F.replaceAllowedIps : 0),
  );
  if (endpoint) writer.attribute(WGPEER_A.endpoint, encodeSocketAddress(endpoint.address, endpoint.port));
  if (keepaliveSeconds !== undefined) writer.attributeU16(WGPEER_A.keepalive, keepaliveSeconds);
  writer.nested(WGPEER_A.allowedIps, () => {
    for (const range of allowedIps.map(cidrOf)) {
      writer.nested(0, () => {
        writer.attributeU16(WGALLOWEDIP_A.family, addressFamilyNumbers[range.family]);
        writer.attribute(WGALLOWEDIP_A.address, ipAddressToBytes(range));
        writer.attributeU8(WGALLOWEDIP_A.prefixLength, range.prefixLength);
      });
    }
  });
}

function findFamily(netlink: NetlinkSocket): number {
  const { body } = netlink.get("look up WireGuard", GENL_CTRL.id, (writer) =>
    header(writer, GENL_CTRL.getFamily).attributeString(GENL_CTRL.familyName, "wireguard"),
  );
  return u16Of(decodeAttributes(body.subarray(4)).get(GENL_CTRL.familyId));
}

/** Writes a `struct genlmsghdr` of version 1. */
const header = (writer: MessageWriter, command: number): MessageWriter => writer.u8(command, 1).u16(0);
const listOf = (bytes: Uint8Array | undefined) => (bytes ? decodeAttributeList(bytes).map(decodeAttributes) : []);
const base64Of = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("base64");
const u16Of = (bytes: Uint8Array | undefined): number => (bytes ? Buffer.from(bytes).readUInt16LE() : 0);
