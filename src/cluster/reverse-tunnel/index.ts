export { DirectPaths } from "./direct-paths.ts";
export { firstPreferred } from "./first-preferred.ts";
export { LocalSockets } from "./local-sockets.ts";
export { locateServer } from "./locate-server.ts";
export { NodeDialer } from "./node-dialer.ts";
export {
  DialError,
  type Endpoint,
  type Hello,
  isEndpoint,
  type Measure,
  type Measured,
  type Route,
  serverOnlyName,
  tunnelProtocol,
} from "./protocol.ts";
export { accepts, connectTcp, isAcknowledged, provesName, sendsNonce, serveNonce, upgradeAt } from "./sockets.ts";
export { TunnelClient, type TunnelPace } from "./tunnel-client.ts";
export { TunnelServer } from "./tunnel-server.ts";
