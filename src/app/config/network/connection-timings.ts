/**
 * How often a node checks its connections to the servers. A node started with `--remote` checks less often, because its
 * link may be metered.
 */
import type { TunnelTimings } from "#cluster/reverse-tunnel/index.ts";
import type { NodeConfig } from "../node-config.ts";

export interface ConnectionTimings extends TunnelTimings {
  /** How often a worker checks that its server is ready. */
  readonly checkMs: number;
  /** How often a worker fetches the server list, which also announces upgrades. */
  readonly listMs: number;
  /** How often a worker polls for new CAs. Each poll needs its own TLS handshake. */
  readonly certificatesMs: number;
  /** Connect timeout for a server that is not known to be alive. */
  readonly connectMs: number;
  /** Idle time before a TCP keepalive is sent, so that NAT routers keep the connection. */
  readonly keepAliveMs: number;
}

const usual: ConnectionTimings = {
  pingMs: 1_000,
  measureMsMax: 30_000,
  retryMsMax: 2_000,
  checkMs: 2_000,
  listMs: 10_000,
  certificatesMs: 15_000,
  connectMs: 1_000,
  keepAliveMs: 10_000,
};

const sparing: ConnectionTimings = {
  pingMs: 10_000,
  measureMsMax: 300_000,
  retryMsMax: 30_000,
  checkMs: 15_000,
  listMs: 20_000,
  certificatesMs: 120_000,
  connectMs: 4_000,
  keepAliveMs: 25_000,
};

export const connectionTimingsOf = ({ isRemote }: Pick<NodeConfig, "isRemote">): ConnectionTimings =>
  isRemote ? sparing : usual;
