export { ClientLimits } from "./client-limits.ts";
export { ClientPool, type Server } from "./edge/client-pool.ts";
export {
  type HttpClient,
  type HttpServer,
  type HttpServerOptions,
  type HttpServerTls,
  listenHttp,
  loadTlsContext,
  type TlsContext,
} from "./edge/listen.ts";
export { Http2Connection, type Http2Limits } from "./http2/connection.ts";
export { uint32At } from "./http2/frames.ts";
export { errorCodes, Http2Error } from "./http2/http2-error.ts";
export type * from "./message.ts";
