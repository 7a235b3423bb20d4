/** TCP connections from inside another network namespace. */
import type { Socket } from "bun";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { BufferedWriter } from "#lib/socket/io.ts";
import { dialLoopback } from "../dial-loopback.ts";
import type { ByteStream } from "../types.ts";

interface Connection {
  reader?: ReadableStreamDefaultController<Uint8Array>;
  isEnded: boolean;
  writer?: BufferedWriter;
}

/**
 * A socket belongs to the namespace that its thread was in at creation. Bun.connect creates the socket before it
 * returns (node:net does not), so the thread only needs to be in the other namespace during synchronous code.
 */
export async function dialInNamespace(networkNamespace: string, port: number): Promise<ByteStream> {
  const connection: Connection = { isEnded: false };
  const connected = await dialLoopback(port, (hostname) =>
    inNetworkNamespace(networkNamespace, () =>
      Bun.connect({
        hostname,
        port,
        allowHalfOpen: true,
        socket: {
          open: (socket) => {
            connection.writer = new BufferedWriter(socket);
          },
          data(socket, chunk) {
            connection.reader?.enqueue(chunk.slice());
            if ((connection.reader?.desiredSize ?? 0) <= 0) socket.pause();
          },
          drain: () => connection.writer?.drained(),
          end: () => end(connection),
          error: () => close(connection),
          close: () => close(connection),
        },
      }),
    ),
  );
  return streamOf(connected, connection);
}

function close(connection: Connection): void {
  connection.writer?.closed();
  end(connection);
}

function end(connection: Connection): void {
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
        const writer = connection.writer!;
        writer.write(chunk);
        await writer.whenDrained();
        if (writer.isClosed) throw new Error("the connection is closed");
      },
      close: () => void socket.shutdown(),
      abort: () => void socket.terminate(),
    }),
  };
}
