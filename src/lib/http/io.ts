export { GzipEncoder } from "./gzip.ts";
export { ConnectionPool } from "./sockets/connection-pool.ts";
export { createClientLimits, type HttpServer, type HttpServerOptions, listenHttp } from "./sockets/listen.ts";
export { type RequestClient, type RequestServer, serveRequests } from "./sockets/serve-requests.ts";
export { serveStatus } from "./sockets/serve-status.ts";
export { loadTlsContext } from "./sockets/tls-context.ts";
