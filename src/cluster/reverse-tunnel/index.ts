export { DirectReachability } from "./direct-reachability.ts";
export { raceByPreference } from "./first-preferred.ts";
export { LocalSockets } from "./local-sockets.ts";
export { locateServer } from "./locate-server.ts";
export { NodeDialer } from "./node-dialer.ts";
export {
  DialError,
  type Endpoint,
  type HelloMessage,
  isEndpoint,
  type ReachabilityRequest,
  type ReachabilityResponse,
  type DialRoute,
  serverOnlySni,
  tunnelProtocol,
} from "./protocol.ts";
export {
  isTcpReachable,
  connectTcp,
  isAcknowledged,
  presentsCertificateFor,
  respondsWithNonce,
  serveNonce,
  dialTunnel,
} from "./sockets.ts";
export { TunnelClient, type TunnelTimings } from "./tunnel-client.ts";
export { TunnelServer } from "./tunnel-server.ts";
