/** TCP connections from inside a sandbox. */
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { BufferedWriter } from "#lib/socket/io.ts";
import { dialLoopback } from "../../dial-loopback.ts";
import type { ShimConnection } from "../connection.ts";
import { stdioStreamIds } from "../protocol.ts";

/** Dials a port in the sandbox. `pause` is a pidfd of a process in its network namespace. */
export async function serveDial(connection: ShimConnection, pause: number, port: number): Promise<void> {
  let tail: Promise<void> = Promise.resolve();
  let writer: BufferedWriter | undefined;
  // For a numeric address, Bun creates the socket synchronously, and therefore in the sandbox's namespace.
  const socket = await dialLoopback(port, (hostname) =>
    inNetworkNamespace(pause, () =>
      Bun.connect({
        hostname,
        port,
        allowHalfOpen: true,
        socket: {
          open: (socket) => {
            writer = new BufferedWriter(socket);
          },
          data: (socket, bytes) => {
            socket.pause();
            void connection.send(stdioStreamIds.stdout, bytes).then(
              () => socket.resume(),
              () => socket.terminate(),
            );
          },
          drain: () => writer?.drained(),
          end: () => connection.sendEnd(stdioStreamIds.stdout),
          close: () => {
            writer?.closed();
            connection.sendEnd(stdioStreamIds.stdout);
            connection.end();
          },
        },
      }),
    ),
  );
  connection.sendMessage({ type: "ok" });
  connection.handle({
    data: (stream, bytes) => {
      tail = tail.then(async () => {
        writer?.write(bytes);
        await writer?.whenDrained();
        connection.acknowledge(stream, bytes.byteLength);
      });
    },
    end: () => {
      tail = tail.then(() => void socket.shutdown());
    },
    close: () => void socket.terminate(),
  });
}
