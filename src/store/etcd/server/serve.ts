/** The etcd API on a port. */
import { listenGrpc } from "#lib/grpc/index.ts";
import { etcdMethods } from "./methods.ts";
import type { EtcdApiOptions } from "./types.ts";

export interface EtcdServerOptions extends EtcdApiOptions {
  readonly address: string;
  /** `port` is 0 for any free one. */
  readonly port: number;
  /**
   * The texts are PEM. Clients need a certificate of `clientCa`. If `tls` is undefined, the server speaks plain text
   * without authentication.
   */
  readonly tls: { readonly key: string; readonly cert: string; readonly clientCa: string } | undefined;
}

export interface EtcdServer {
  readonly port: number;
  /** New connections use these certificates; existing ones are not affected. */
  reload(tls: EtcdServerOptions["tls"]): void;
  /** Lets unary calls finish and ends streams. The call is idempotent. */
  close(): Promise<void>;
}

/** Rejects when the address cannot be had. */
export async function serveEtcd(options: EtcdServerOptions): Promise<EtcdServer> {
  const { address, port, tls, world } = options;
  return listenGrpc({ address, port, tls, log: world.log, methods: etcdMethods(options) });
}
