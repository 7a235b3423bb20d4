export type { ClientLimits } from "./client-limits.ts";
export { Http2Connection } from "./http2/connection.ts";
export type { Http2Limits } from "./http2/limits.ts";
export { uint32At } from "./http2/frames.ts";
export { errorCodes, Http2Error } from "./http2/http2-error.ts";
export { ConnectionError } from "./message.ts";
export type * from "./message.ts";
