/** CRC-32 as in gzip (RFC 1952 §8), for browsers, which have no native one. */
const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte;
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? 0xedb8_8320 : 0);
  return rest;
});

export function crc32(data: Uint8Array | string, before = 0): number {
  let sum = ~before;
  for (const byte of typeof data === "string" ? new TextEncoder().encode(data) : data)
    sum = table[(sum ^ byte) & 0xff]! ^ (sum >>> 8);
  return ~sum >>> 0;
}
