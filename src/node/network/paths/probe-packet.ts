/**
 * Encodes the packets with which two agents probe the path between them.
 *
 * ```
 * 0x6b | type | sender (4) | sequence (6) | size (2) | HMAC-SHA256, truncated to 16 bytes | padding
 * ```
 */
import { createHmac, timingSafeEqual } from "node:crypto";

/** Distinct from the first byte of VXLAN (8) and WireGuard (1 to 4) packets. */
export const probeFirstByte = 0x6b;
const types = ["request", "reply"] as const;
const signedBytes = 14;
const packetBytesMin = signedBytes + 16;

export interface ProbePacket {
  readonly type: (typeof types)[number];
  /** Digest of the sender's first pod CIDR. */
  readonly sender: number;
  /** A reply echoes the `sequence` and `size` of its request. */
  readonly sequence: number;
  /** The MTU that the request tests, or 0. */
  readonly size: number;
}

/** `context` includes the sender, receiver and carrier, so a packet cannot be replayed on another path. */
export interface ProbeSigningKey {
  readonly secret: Uint8Array;
  readonly context: string;
}

export function encodeProbe(
  { type, sender, sequence, size }: ProbePacket,
  signing: ProbeSigningKey,
  length = 0,
): Buffer {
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

export const isProbeAuthentic = (bytes: Buffer, signing: ProbeSigningKey): boolean =>
  timingSafeEqual(bytes.subarray(signedBytes, packetBytesMin), signatureOf(bytes, signing));

const signatureOf = (bytes: Buffer, { secret, context }: ProbeSigningKey): Buffer =>
  createHmac("sha256", secret)
    .update(bytes.subarray(0, signedBytes))
    .update(context)
    .digest()
    .subarray(0, packetBytesMin - signedBytes);
