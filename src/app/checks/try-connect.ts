/** Tries to open a TCP connection, to learn whether a machine is alive and a program listens on it. */
import { connect } from "node:net";
import type { Route } from "#cluster/reverse-tunnel/index.ts";
import type { ProbeAnswer } from "#store/cluster/index.ts";

/** The kernel repeats a lost SYN after one second. */
const defaultTimeoutMs = 1_400;
/** After a pause of this process its timers run before its sockets are read, so an answer may be waiting. */
const readMs = 100;

/**
 * `refused` means that the machine answers, but no program listens. `none` means that it is down, or a firewall drops
 * the packets. The promise never rejects, even though `connect` throws for an impossible port, which a kubelet may have
 * written into its Node.
 */
export function tryConnect({ address, port, socketPath }: Route, timeoutMs = defaultTimeoutMs): Promise<ProbeAnswer> {
  return new Promise<ProbeAnswer>((resolve) => {
    const socket = connect(socketPath === undefined ? { host: address, port } : { path: socketPath });
    const finish = (answer: ProbeAnswer): void => {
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
