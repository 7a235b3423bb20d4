/** TCP connections from inside another network namespace. */
import type { Socket } from "bun";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { dialLoopback } from "../dial-loopback.ts";
import type { ByteStream } from "../types.ts";

interface Connection {
  reader?: ReadableStreamDefaultController<Uint8Array>;
  isEnded: boolean;
  wakeWriter: () => void;
}

/**
 * A socket belongs to the namespace in which its thread was when it was created. Bun.connect creates the socket before
 * it returns (node:net does not), so this thread is in the other namespace during synchronous code only.
 */
export async function dialIn(networkNamespace: string, port: number): Promise<ByteStream> {
  const connection: Connection = { isEnded: false, wakeWriter: () => undefined };
  const connected = await dialLoopback(port, (hostname) =>
    inNetworkNamespace(networkNamespace, () =>
      Bun.connect({
        hostname,
        port,
        allowHalfOpen: true,
        socket: {
          data(socket, chunk) {
            connection.reader?.enqueue(chunk.slice());
            if ((connection.reader?.desiredSize ?? 0) <= 0) socket.pause();
          },
          drain: () => connection.wakeWriter(),
          end: () => end(connection),
          error: () => end(connection),
          close: () => end(connection),
        },
      }),
    ),
  );
  return streamOf(connected, connection);
}

function end(connection: Connection): void {
  connection.wakeWriter();
  if (connection.isEnded) return;
  connection.isEnded = true;
  connection.reader?.close();
}

function streamOf(socket: Socket, connection: Connection): ByteStream {
  return {
    readable: new ReadableStream<Uint8Array>(
      {
        start(controller) {
          connection.reader = controller;
          if (connection.isEnded) controller.close();
        },
        pull: () => void socket.resume(),
        cancel() {
          connection.isEnded = true;
          socket.terminate();
        },
      },
      { highWaterMark: 1 },
    ),
    writable: new WritableStream<Uint8Array>({
      async write(chunk) {
        for (let offset = 0; offset < chunk.length;) {
          const written = socket.write(chunk, offset, chunk.length - offset);
          if (written < 0) throw new Error("the connection is closed");
          offset += written;
          if (offset < chunk.length) await new Promise<void>((resolve) => (connection.wakeWriter = resolve));
        }
      },
      close: () => void socket.shutdown(),
      abort: () => void socket.terminate(),
    }),
  };
}
