export { ConnectionPool } from "./sockets/connection-pool.ts";
export {
  createClientLimits,
  type HttpServer,
  type HttpServerTls,
  listenHttp,
  loadTlsContext,
} from "./sockets/listen.ts";
