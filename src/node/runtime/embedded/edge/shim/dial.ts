/** TCP connections from inside a sandbox. Edge file. */
import type { Socket } from "bun";
import { inNetworkNamespace } from "../../../../../lib/linux/edge/index.ts";
import { RuntimeError } from "../../../types.ts";
import type { Connection } from "../connection.ts";
import { streams } from "../../protocol.ts";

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
  let ours: Socket<undefined> | undefined;
  try {
    // For a numeric address Bun creates the socket at once, and so in the sandbox's network.
    ours = await inNetworkNamespace(pause, () =>
      Bun.connect({
        hostname: "127.0.0.1",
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
    );
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const text = code === "ECONNREFUSED" ? "connection refused" : message;
    throw new RuntimeError("NotRunning", `dial tcp4 127.0.0.1:${port}: connect: ${text}`, error);
  }
  const socket = ours;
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
