/** TCP connect probe that tells whether a machine is up and a process is listening on a port. */
import { connect } from "node:net";
import type { DialRoute } from "#cluster/reverse-tunnel/index.ts";
import type { TcpProbeResult } from "#store/cluster/index.ts";

/** Leaves time for one SYN retransmission, which the kernel sends after one second. */
const defaultTimeoutMs = 1_400;
/**
 * Extra wait after the timeout. If this process was paused, timers fire before sockets are polled, so a reply may be
 * pending.
 */
const readMs = 100;

/**
 * Returns `refused` if the machine responds but nothing is listening, and `none` if it is down or a firewall drops the
 * packets. Never rejects, not even for an invalid port that a kubelet wrote to its Node.
 */
export function tryConnect(
  { address, port, socketPath }: DialRoute,
  timeoutMs = defaultTimeoutMs,
): Promise<TcpProbeResult> {
  return new Promise<TcpProbeResult>((resolve) => {
    const socket = connect(socketPath === undefined ? { host: address, port } : { path: socketPath });
    const finish = (answer: TcpProbeResult): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(answer);
    };
    let timer = setTimeout(() => {
      timer = setTimeout(() => finish("none"), readMs);
    }, timeoutMs);
    socket.on("connect", () => finish("accepted"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) =>
      finish(code === "ECONNREFUSED" || code === "ECONNRESET" ? "refused" : "none"),
    );
  }).catch(() => "none");
}
