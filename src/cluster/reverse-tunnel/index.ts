export { DirectPaths } from "./direct-paths.ts";
export { firstPreferred } from "./first-preferred.ts";
export { LocalPorts } from "./local-ports.ts";
export { locateServer } from "./locate-server.ts";
export { NodeDialer } from "./node-dialer.ts";
export {
  DialError,
  type Endpoint,
  type Hello,
  isEndpoint,
  type Measure,
  type Measured,
  serverOnlyName,
  tunnelProtocol,
} from "./protocol.ts";
export { accepts, connectTcp, isAcknowledged, provesName, sendsNonce, serveNonce, upgradeAt } from "./sockets.ts";
export { TunnelClient, type TunnelPace } from "./tunnel-client.ts";
export { TunnelServer } from "./tunnel-server.ts";
