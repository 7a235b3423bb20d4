/**
 * Runs consensus on its own thread, so that large lists and garbage collection on the API thread cannot delay
 * heartbeats or votes.
 */
import { type LogLevel, startThread } from "#lib/base/io.ts";
import type { MemberId } from "#store/raft/index.ts";
import type { ConsensusHost } from "../consensus/consensus-host.ts";
import type { PeerTls } from "../peers/peer-connection.ts";
import { ThreadClient } from "./thread-client.ts";
import { deserializeThreadError } from "./thread-messages.ts";
import type { ThreadPort, SerializedThreadError, ThreadMessage } from "./thread-messages.ts";
import type { PeerTraffic, TlsPeersOptions } from "../peers/tls-peers.ts";
import { TimeSlicedDelivery } from "./sliced-delivery.ts";

export interface ThreadSetup {
  readonly directory: string;
  readonly segmentSizeBytes?: number;
  /** See MemberOptions. */
  readonly reserveBytes?: number;
  readonly logLevel: LogLevel;
  /** Buffer of the `FsyncDurations` that records the log's fsync latency. */
  readonly syncTimes?: SharedArrayBuffer;
  /** Absent for a member that cannot have peers. */
  readonly peers?: Omit<TlsPeersOptions, "world">;
}

export type ThreadSetupResponse =
  | { readonly type: "ready"; readonly peerPort: number }
  | { readonly type: "failed"; readonly error: SerializedThreadError };

export interface ConsensusThread extends ConsensusHost {
  readonly peerPort: number;
  /** Returns undefined for a member without peers. */
  traffic(): Promise<PeerTraffic | undefined>;
  /** See TlsPeers. */
  expectPeers(): void;
  /** See TlsPeers. */
  reload(tls: PeerTls): void;
  /** See TlsPeers. */
  setAlternatives(addresses: ReadonlyMap<MemberId, string>): void;
}

/**
 * Resolves once the thread is listening. The member that receives the result must stop the thread with `close` or
 * `abandon`.
 */
export function startConsensusThread(setup: ThreadSetup): Promise<ConsensusThread> {
  return new Promise((resolve, reject) => {
    const worker = startThread("src/store/member/thread/consensus-worker.ts");
    let client: ThreadClient | undefined;
    const fail = (error: Error): void => {
      if (client === undefined) reject(error);
      else client.failed(error);
    };
    worker.addEventListener("error", (event) => {
      event.preventDefault();
      fail(new Error(`the consensus thread failed: ${event.message}`));
    });
    worker.addEventListener("close", () => fail(new Error("the consensus thread exited")));
    worker.addEventListener(
      "message",
      ({ data }: MessageEvent<ThreadSetupResponse>) => {
        if (data.type === "failed") {
          worker.terminate();
          return reject(deserializeThreadError(data.error));
        }
        const port: ThreadPort = {
          post: (message, transfer = []) => worker.postMessage(message, [...transfer]),
          onMessage: () => {},
        };
        client = new ThreadClient(port, () => worker.terminate(), setImmediate);
        const delivery = new TimeSlicedDelivery<ThreadMessage>({
          handle: (message) => port.onMessage(message),
          nowMs: () => performance.now(),
          afterOthers: setImmediate,
        });
        worker.addEventListener("message", (event: MessageEvent<ThreadMessage>) => delivery.deliver(event.data));
        resolve(Object.assign(client, { peerPort: data.peerPort }));
      },
      { once: true },
    );
    worker.postMessage(setup);
  });
}
