/** CRC-32 as in gzip. The native function is twelve times as fast as JavaScript. */
export { crc32 } from "node:zlib";
