/**
 * Parses the PROXY protocol header, versions 1 and 2, with which a load balancer passes on its client's address
 * (haproxy.org/download/3.2/doc/proxy-protocol.txt).
 */
import { canonicalIp, formatIpBytes, unmapIpv4 } from "#lib/base/index.ts";

export interface ProxyHeader {
  /** Header length in bytes. */
  readonly length: number;
  /** The client's address. Undefined for the load balancer's own connections, such as health checks. */
  readonly source: string | undefined;
}

const textStart = Buffer.from("PROXY ");
const textBytesMax = 107;
const signature = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
const fixedBytes = 16;
const binaryBytesMax = 4096;
/** Address sizes, by version 2 address family. */
const addressBytes: Readonly<Record<number, number>> = { 1: 4, 2: 16 };

/** `bytes` is the start of a connection. */
export function readProxyHeader(bytes: Uint8Array): ProxyHeader | "incomplete" | "invalid" {
  const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const beginsLike = (start: Buffer): boolean => all.subarray(0, start.length).equals(start.subarray(0, all.length));
  if (beginsLike(textStart)) return readText(all);
  return beginsLike(signature) ? readBinary(all) : "invalid";
}

function readText(bytes: Buffer): ReturnType<typeof readProxyHeader> {
  const end = bytes.subarray(0, textBytesMax).indexOf("\r\n");
  if (end < 0) return bytes.length < textBytesMax ? "incomplete" : "invalid";
  const [, protocol, source = "", ...others] = bytes.toString("latin1", 0, end).split(" ");
  if (protocol === "UNKNOWN") return { length: end + 2, source: undefined };
  const address = canonicalIp(source);
  if ((protocol !== "TCP4" && protocol !== "TCP6") || address === undefined || others.length !== 3) return "invalid";
  return { length: end + 2, source: unmapIpv4(address) };
}

function readBinary(bytes: Buffer): ReturnType<typeof readProxyHeader> {
  if (bytes.length < fixedBytes) return "incomplete";
  const command = bytes[12]!;
  const length = fixedBytes + bytes.readUInt16BE(14);
  if ((command !== 0x20 && command !== 0x21) || length > binaryBytesMax) return "invalid";
  if (bytes.length < length) return "incomplete";
  const size = command === 0x21 ? addressBytes[bytes[13]! >> 4] : undefined;
  if (size === undefined) return { length, source: undefined };
  if (length < fixedBytes + 2 * size + 4) return "invalid";
  return { length, source: unmapIpv4(formatIpBytes(bytes.subarray(fixedBytes, fixedBytes + size))) };
}
