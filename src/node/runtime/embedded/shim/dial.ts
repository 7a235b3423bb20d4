/** TCP connections from inside a sandbox. */
import type { Socket } from "bun";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { dialLoopback } from "../../dial-loopback.ts";
import type { Connection } from "../connection.ts";
import { streams } from "../protocol.ts";

/** `pause`: a pidfd of a process in the sandbox's network. */
export async function serveDial(connection: Connection, pause: number, port: number): Promise<void> {
  let tail: Promise<void> = Promise.resolve();
  let drained: (() => void) | undefined;
  const write = async (socket: Socket<undefined>, bytes: Uint8Array) => {
    for (let offset = 0; offset < bytes.byteLength;) {
      const written = socket.write(bytes, offset, bytes.byteLength - offset);
      if (written < 0) return;
      offset += written;
      if (offset < bytes.byteLength) await new Promise<void>((resolve) => (drained = resolve));
    }
  };
  // For a numeric address Bun creates the socket at once, and so in the sandbox's network.
  const socket = await dialLoopback(port, (hostname) =>
    inNetworkNamespace(pause, () =>
      Bun.connect({
        hostname,
        port,
        allowHalfOpen: true,
        socket: {
          data: (socket, bytes) => {
            void connection.send(streams.stdout, bytes.slice()).catch(() => undefined);
            socket.pause();
            void connection.room(streams.stdout).then(
              () => socket.resume(),
              () => socket.terminate(),
            );
          },
          drain: () => drained?.(),
          end: () => connection.sendEnd(streams.stdout),
          close: () => {
            drained?.();
            connection.sendEnd(streams.stdout);
            connection.end();
          },
        },
      }),
    ),
  );
  connection.sendMessage({ type: "ok" });
  connection.handle({
    data: (stream, bytes) => {
      tail = tail.then(() => write(socket, bytes)).then(() => connection.acknowledge(stream, bytes.byteLength));
    },
    end: () => {
      tail = tail.then(() => void socket.shutdown());
    },
    close: () => void socket.terminate(),
  });
}
