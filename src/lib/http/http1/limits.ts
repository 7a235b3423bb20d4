import type { HeadLimits } from "./head-parser.ts";

export const headLimitsDefault: HeadLimits = { bytesMax: 32 * 1024, headersMax: 100 };
/** The socket is paused while this many bytes are not read. The buffers of the kernel keep the bytes flowing. */
export const unreadBytesMax = 16 * 1024;
/** A writer is full while this many bytes wait for the socket. */
export const queueBytesMax = 16 * 1024;
