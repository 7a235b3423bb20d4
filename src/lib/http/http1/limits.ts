import type { HeadLimits } from "./head-parser.ts";

export const headLimitsDefault: HeadLimits = { bytesMax: 32 * 1024, headersMax: 100 };
/** The socket is paused while this many bytes are not read. */
export const unreadBytesMax = 256 * 1024;
/** A writer is full while this many bytes wait for the socket. */
export const queueBytesMax = 256 * 1024;
