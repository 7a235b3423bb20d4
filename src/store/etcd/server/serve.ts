/** Serves the etcd API on a TCP port. */
import { listenGrpc } from "#lib/grpc/index.ts";
import { etcdMethods } from "./methods.ts";
import type { EtcdApiOptions } from "./types.ts";

export interface EtcdServerOptions extends EtcdApiOptions {
  readonly address: string;
  /** 0 picks a free port. */
  readonly port: number;
  /**
   * PEM-encoded. Clients must present a certificate signed by `clientCa`. If undefined, the server uses plaintext
   * without authentication.
   */
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string } | undefined;
}

export interface EtcdServer {
  readonly port: number;
  /** New connections use these certificates. Closes the connections of clients whose CA was dropped. */
  reload(tls: EtcdServerOptions["tls"]): void;
  /** Lets unary calls finish and ends streams. Idempotent. */
  close(): Promise<void>;
}

/** Rejects if the address cannot be bound. */
export async function serveEtcd(options: EtcdServerOptions): Promise<EtcdServer> {
  const { address, port, tls, world } = options;
  return listenGrpc({ address, port, tls, log: world.log, methods: etcdMethods(options) });
}
