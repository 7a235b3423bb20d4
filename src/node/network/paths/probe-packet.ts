/**
 * The packet with which two agents probe the path between them.
 *
 *     0x6b | type | sender (4) | sequence (6) | size (2) | HMAC-SHA256, cut to 16 bytes | padding
 */
import { createHmac, timingSafeEqual } from "node:crypto";

/** No packet of VXLAN (8) or WireGuard (1 to 4) begins with this byte. */
export const probeFirstByte = 0x6b;
const types = ["request", "reply"] as const;
const signedBytes = 14;
const packetBytesMin = signedBytes + 16;

export interface ProbePacket {
  readonly type: (typeof types)[number];
  /** `sender` is the digest of the first range of the node's pods. */
  readonly sender: number;
  /** A reply repeats `sequence` and `size` of its request. */
  readonly sequence: number;
  /** `size` is the MTU that the request tries, or 0. */
  readonly size: number;
}

/** `context` names sender, receiver and carrier, so a packet is worth nothing on another path. */
export interface Signing {
  readonly secret: Uint8Array;
  readonly context: string;
}

export function encodeProbe({ type, sender, sequence, size }: ProbePacket, signing: Signing, length = 0): Buffer {
  const bytes = Buffer.alloc(Math.max(length, packetBytesMin));
  bytes.set([probeFirstByte, types.indexOf(type)]);
  bytes.writeUInt32BE(sender, 2);
  bytes.writeUIntBE(sequence, 6, 6);
  bytes.writeUInt16BE(size, 12);
  bytes.set(signatureOf(bytes, signing), signedBytes);
  return bytes;
}

/** The result is not yet authenticated. */
export function decodeProbe(bytes: Buffer): ProbePacket | undefined {
  const type = types[bytes[1]!];
  if (bytes.length < packetBytesMin || type === undefined) return undefined;
  return { type, sender: bytes.readUInt32BE(2), sequence: bytes.readUIntBE(6, 6), size: bytes.readUInt16BE(12) };
}

export const isAuthentic = (bytes: Buffer, signing: Signing): boolean =>
  timingSafeEqual(bytes.subarray(signedBytes, packetBytesMin), signatureOf(bytes, signing));

const signatureOf = (bytes: Buffer, { secret, context }: Signing): Buffer =>
  createHmac("sha256", secret)
    .update(bytes.subarray(0, signedBytes))
    .update(context)
    .digest()
    .subarray(0, packetBytesMin - signedBytes);
