/** Lists and deletes conntrack entries through ctnetlink. */
import { formatIpBytes, type IpFamily } from "#lib/base/index.ts";
import { decodeAttributes, decodeU16be, decodeU32be, type NetlinkAttributes } from "./codec.ts";
import { addressFamilyNumbers } from "./families.ts";
import { isErrno, NETLINK, NetlinkSocket } from "./socket.ts";

const NFNL_SUBSYS_CTNETLINK = 1;
const IPCTNL_MSG_CT = { get: 1, delete: 2 } as const;
const CTA = { tupleOriginal: 1, tupleReply: 2, status: 3, statusMask: 26 } as const;
const IPS = { seenReply: 1 << 1, destinationNat: 1 << 5 } as const;
const TCP = 6;
const CTA_TUPLE = { ip: 1, protocol: 2 } as const;
const CTA_IP = { IPv4: { source: 1, destination: 2 }, IPv6: { source: 3, destination: 4 } } as const;
const CTA_PROTO = { number: 1, sourcePort: 2, destinationPort: 3 } as const;

export interface ConntrackEntry {
  readonly protocol: number;
  /** Addresses of the first packet. The destination may be a virtual IP. */
  readonly original: ConntrackTuple;
  /** Addresses of the replies. The source is the real endpoint. */
  readonly reply: ConntrackTuple;
  /** Whether a packet has come back. */
  readonly isReplied: boolean;
}

export interface ConntrackTuple {
  readonly source: string;
  readonly sourcePort: number;
  readonly destination: string;
  readonly destinationPort: number;
}

/**
 * Deletes the conntrack entries that `select` matches, and returns how many. The next packet of each flow is then
 * evaluated against the current rules. Dumps the whole table, so call it rarely.
 */
export function deleteConntrackEntries(family: IpFamily, select: (connection: ConntrackEntry) => boolean): number {
  return forget(family, select, { mask: 0, bits: 0 }).length;
}

/**
 * Deletes unanswered TCP connections that were DNATed to one of `endpoints` (`address:port`, where port 0
 * matches any port). Since Linux 5.15, the kernel filters the dump to those entries.
 */
export function deleteUnrepliedEntries(family: IpFamily, endpoints: ReadonlySet<string>): number {
  const select = ({ protocol, reply }: ConntrackEntry) =>
    protocol === TCP && [reply.sourcePort, 0].some((port) => endpoints.has(`${reply.source}:${port}`));
  return forget(family, select, { mask: IPS.seenReply | IPS.destinationNat, bits: IPS.destinationNat }).length;
}

/** Deletes the DNATed TCP connections that `select` matches, and returns them. */
export function deleteTranslatedTcpEntries(
  family: IpFamily,
  select: (connection: ConntrackEntry) => boolean,
): readonly ConntrackEntry[] {
  const status = { mask: IPS.destinationNat, bits: IPS.destinationNat };
  return forget(family, (connection) => connection.protocol === TCP && select(connection), status);
}

/** `status` selects connections whose status bits under `mask` equal `bits`. */
function forget(
  family: IpFamily,
  select: (connection: ConntrackEntry) => boolean,
  status: { readonly mask: number; readonly bits: number },
): readonly ConntrackEntry[] {
  using netlink = new NetlinkSocket(NETLINK.netfilter);
  const forgotten: ConntrackEntry[] = [];
  const get = IPCTNL_MSG_CT.get | (NFNL_SUBSYS_CTNETLINK << 8);
  for (const message of netlink.dump("list connections", get, (writer) => {
    writer.u8(addressFamilyNumbers[family], 0).u16be(0);
    if (status.mask !== 0) writer.attributeU32be(CTA.status, status.bits).attributeU32be(CTA.statusMask, status.mask);
  })) {
    const attributes = decodeAttributes(message.body.subarray(4));
    if ((statusOf(attributes) & status.mask) !== status.bits) continue;
    const tuple = attributes.get(CTA.tupleOriginal);
    const connection = decodeConnection(family, attributes);
    if (tuple === undefined || connection === undefined || !select(connection)) continue;
    try {
      const remove = IPCTNL_MSG_CT.delete | (NFNL_SUBSYS_CTNETLINK << 8);
      netlink.change("forget connection", remove, 0, (writer) => {
        writer.u8(addressFamilyNumbers[family], 0).u16be(0);
        writer.nested(CTA.tupleOriginal, () => void writer.raw(tuple));
      });
      forgotten.push(connection);
    } catch (error) {
      // The connection has ended in the meantime.
      if (!isErrno(error, "ENOENT")) throw error;
    }
  }
  return forgotten;
}

const statusOf = (attributes: NetlinkAttributes): number =>
  decodeU32be(attributes.get(CTA.status) ?? new Uint8Array(4));

function decodeConnection(family: IpFamily, attributes: NetlinkAttributes): ConntrackEntry | undefined {
  const original = decodeTuple(family, attributes.get(CTA.tupleOriginal));
  const reply = decodeTuple(family, attributes.get(CTA.tupleReply));
  if (original === undefined || reply === undefined) return undefined;
  const isReplied = (statusOf(attributes) & IPS.seenReply) !== 0;
  return { protocol: original.protocol, original: original.tuple, reply: reply.tuple, isReplied };
}

function decodeTuple(
  family: IpFamily,
  bytes: Uint8Array | undefined,
): { readonly protocol: number; readonly tuple: ConntrackTuple } | undefined {
  if (bytes === undefined) return undefined;
  const parts = decodeAttributes(bytes);
  const ip = decodeAttributes(parts.get(CTA_TUPLE.ip) ?? new Uint8Array(0));
  const protocol = decodeAttributes(parts.get(CTA_TUPLE.protocol) ?? new Uint8Array(0));
  const source = ip.get(CTA_IP[family].source);
  const destination = ip.get(CTA_IP[family].destination);
  if (source === undefined || destination === undefined) return undefined;
  const port = (value: Uint8Array | undefined) => (value === undefined ? 0 : decodeU16be(value));
  return {
    protocol: protocol.get(CTA_PROTO.number)?.[0] ?? 0,
    tuple: {
      source: formatIpBytes(source),
      sourcePort: port(protocol.get(CTA_PROTO.sourcePort)),
      destination: formatIpBytes(destination),
      destinationPort: port(protocol.get(CTA_PROTO.destinationPort)),
    },
  };
}
