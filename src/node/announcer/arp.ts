/** ARP for IPv4 over Ethernet (RFC 826), and announcements (RFC 5227). */
import { formatIpBytes, ipBytes } from "#lib/base/index.ts";
import type { NeighborPacket, NeighborAddress } from "./packets.ts";

export const etherTypeArp = 0x0806;
export const broadcastMac = new Uint8Array(6).fill(255);

/** Hardware type Ethernet, protocol IPv4, and their address lengths. */
const header = [0, 1, 8, 0, 6, 4] as const;
const packetBytes = 28;

export function encodeArp({ operation, sender, target }: NeighborPacket): Uint8Array {
  return Uint8Array.of(
    ...header,
    0,
    operation === "request" ? 1 : 2,
    ...sender.hardwareAddress,
    ...ipBytes(sender.address),
    ...target.hardwareAddress,
    ...ipBytes(target.address),
  );
}

/** Returns undefined for other protocols and for truncated packets. */
export function decodeArp(bytes: Uint8Array): NeighborPacket | undefined {
  if (bytes.length < packetBytes || header.some((byte, index) => bytes[index] !== byte)) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const operation = view.getUint16(6);
  if (operation !== 1 && operation !== 2) return undefined;
  const party = (at: number): NeighborAddress => ({
    hardwareAddress: bytes.slice(at, at + 6),
    address: formatIpBytes(bytes.subarray(at + 6, at + 10)),
  });
  return { operation: operation === 1 ? "request" : "reply", sender: party(8), target: party(18) };
}
