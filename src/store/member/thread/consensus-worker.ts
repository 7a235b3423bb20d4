/** Entry point of the consensus thread, which owns the log and peer connections. Started by consensus-thread.ts. */
import { writeSync } from "node:fs";
import { EventLoopLag } from "#lib/metrics/index.ts";
import {
  collectGarbageWhenIdle,
  createSystemWorld,
  createTextLogger,
  initializeThread,
  systemClock,
} from "#lib/base/io.ts";
import type { ThreadSetup, ThreadSetupResponse } from "./consensus-thread.ts";
import { createFileDisk } from "../log/file-disk.ts";
import { FsyncDurations } from "../log/fsync-durations.ts";
import { LocalConsensus } from "../consensus/local-consensus.ts";
import { serializeThreadError } from "./thread-messages.ts";
import type { ThreadPort, ThreadMessage } from "./thread-messages.ts";
import { ThreadServer } from "./thread-server.ts";
import { createPeerTransport } from "../peers/tls-peers.ts";

declare const self: Worker;

initializeThread();

const answer = (message: ThreadSetupResponse): void => self.postMessage(message);

self.onmessage = ({ data }: MessageEvent<ThreadSetup>) => {
  try {
    answer({ type: "ready", peerPort: begin(data) });
  } catch (error) {
    answer({ type: "failed", error: serializeThreadError(error) });
  }
};

function begin({ directory, logLevel, syncTimes, peers: peerOptions, ...sizes }: ThreadSetup): number {
  const world = createSystemWorld({ level: logLevel });
  const port: ThreadPort = {
    post: (message, transfer = []) => self.postMessage(message, [...transfer]),
    onMessage: () => {},
  };
  const peers = peerOptions === undefined ? undefined : createPeerTransport({ world, ...peerOptions });
  const lag = new EventLoopLag(world.clock);
  lag.start();
  collectGarbageWhenIdle();
  const disk = createFileDisk({ syncsInline: true, syncTimes: new FsyncDurations(syncTimes) });
  const { segmentSizeBytes, reserveBytes } = sizes;
  const common = { world, disk, directory, peers, onCrashPoint: () => {} };
  const host = new LocalConsensus({ ...common, segmentSizeBytes, reserveBytes });
  void new ThreadServer({ port, host, clock: world.clock, lag, peers, onHang });
  self.onmessage = ({ data }: MessageEvent<ThreadMessage>) => port.onMessage(data);
  return peers?.port ?? 0;
}

/** Writes directly to the file descriptor, because `process.stderr` may depend on the hung main thread. */
function onHang(action: "handOver" | "abort"): void {
  const log = createTextLogger({ level: "error", clock: systemClock, write: (line) => void writeSync(2, line) });
  if (action === "handOver")
    return log.error("this server's main thread is unresponsive; transferring leadership to another server");
  try {
    log.error(
      "this server's main thread has been unresponsive for two minutes, so the process is exiting; please report this",
    );
  } finally {
    process.kill(process.pid, "SIGKILL");
  }
}
