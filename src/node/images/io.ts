/**
 * Fetches blobs from other nodes' kubelets over mutual TLS, and streams archives to the CLI command that saves them.
 */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { type Clock, errorMessage, joinHostPort, raceTimeout } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { type BlobSource, download } from "#node/runtime/images/index.ts";
import { RuntimeError } from "#node/runtime/index.ts";
import type { ImagePeer } from "./plan.ts";

/** PEM-encoded. Each kubelet has a certificate for its node name, signed by `ca`. */
export interface PeerTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Minimum download rate, so that a slow peer does not keep a pod from trying the others. */
const pace = { bytesMin: 256 * 1024, periodMs: 10_000 };

export interface PeerOptions {
  readonly clock: Clock;
  readonly tls: PeerTls;
  /** Returns the peer with the address to dial, which may be a tunnel's. */
  readonly reach: (peer: ImagePeer) => Promise<ImagePeer>;
}

export function connectToPeer(peer: ImagePeer, { clock, tls, reach }: PeerOptions): BlobSource {
  const { nodeName } = peer;
  const failed = (detail: string, cause?: unknown) => new RuntimeError("ImagePullFailed", detail, cause);
  return {
    name: `node ${nodeName}`,
    async open(digest, bytesMax) {
      const { address, port, socketPath } = await reach(peer).catch((error: unknown) => {
        throw failed(`no connection (${errorMessage(error)})`, error);
      });
      const giveUp = new AbortController();
      const url = `https://${joinHostPort(address, port)}/images/blobs/${digest}`;
      // Following a redirect would let a compromised node point this node's client certificate at another kubelet.
      const result = fetch(url, {
        unix: socketPath,
        proxy: false,
        redirect: "manual",
        decompress: false,
        signal: giveUp.signal,
        tls: { ...tls, serverName: nodeName },
      });
      const response = await raceTimeout(clock, pace.periodMs, { result, late: undefined }).catch((error: unknown) => {
        throw failed(`no connection (${(error as NodeJS.ErrnoException).code})`, error);
      });
      if (response?.status === 200 && response.body) return download(response.body, { clock, pace, bytesMax, failed });
      giveUp.abort();
      if (response === undefined) throw failed(`no answer within ${pace.periodMs / 1000} s`);
      throw failed(response.status === 404 ? "does not have it" : `status ${response.status}`);
    },
  };
}

export async function sendToSocket(path: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  await pipeline(bytes, connect(path));
}

/**
 * Yields an archive that `send` makes the kubelet process write to a temporary socket. Throws if `send` rejects,
 * because the archive is then incomplete.
 */
export async function* receiveFromSocket(
  send: (socket: string) => Promise<unknown>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  using directory = temporaryDirectory("kubun-image-");
  using stack = new DisposableStack();
  const socket = join(directory.path, "archive.sock");
  const server = createServer().listen(socket);
  stack.defer(() => void server.close());
  await once(server, "listening");
  const connected = once(server, "connection") as Promise<[Socket]>;
  const answer = send(socket);
  const [connection] = await Promise.race([connected, answer.then(() => connected)]);
  stack.defer(() => void connection.destroy());
  for await (const chunk of connection) {
    signal.throwIfAborted();
    yield chunk as Uint8Array;
  }
  await answer;
}
