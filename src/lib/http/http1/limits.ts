import type { HeadLimits } from "./head-parser.ts";

export const headLimitsDefault: HeadLimits = { bytesMax: 32 * 1024, headersMax: 100 };
/** The socket is paused while so many bytes are not read. */
export const unreadBytesMax = 256 * 1024;
/** A writer is full while so many bytes wait for the socket. */
export const queueBytesMax = 256 * 1024;
