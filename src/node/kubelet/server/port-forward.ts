/** Port forwarding. Each connection into the pod is a pair of SPDY streams: one for data, one for errors. */
import { errorMessage, type World } from "#lib/base/index.ts";
import { createWebSocket, type WebSocketConnection } from "#lib/websocket/index.ts";
import type { ByteStream } from "#node/runtime/index.ts";
import type { StreamSessionOptions, StreamTransport } from "./session.ts";
import { SpdyConnection, type SpdyStream } from "#lib/spdy/index.ts";
import { portChannelProtocols, portChannelsMax, servePortChannels } from "./port-forward-channels.ts";
import { withBase64Channels } from "./websocket-client.ts";

/** This protocol carries SPDY/3.1 frames in binary WebSocket messages (KEP-4006). */
const tunnelProtocol = "SPDY/3.1+portforward.k8s.io";
const spdyProtocol = "portforward.k8s.io";

/** A stream that waits longer than this for the other half of its pair is reset. */
const pairTimeoutMs = 30_000;

interface Pair {
  error?: SpdyStream;
  data?: SpdyStream;
  readonly cancel: () => void;
}

export interface PortForwardOptions {
  readonly world: World;
  readonly transport: StreamTransport;
  /** Ports from the query. With SPDY, each connection specifies its own port instead. */
  readonly ports: readonly number[];
  readonly dial: (port: number) => Promise<ByteStream>;
}

/** Maximum number of connections waiting for their second stream. */
const pairsMax = 256;

export const portForwardSession = ({ world, transport, ports, dial }: PortForwardOptions): StreamSessionOptions => ({
  protocols: {
    websocket:
      ports.length > 0 && ports.length <= portChannelsMax
        ? [tunnelProtocol, ...portChannelProtocols]
        : [tunnelProtocol],
    spdy: [spdyProtocol],
  },
  serve(stream, protocol) {
    if (transport === "spdy") return servePortForward(world, stream, dial);
    const socket = createWebSocket(stream);
    if (protocol === tunnelProtocol) return servePortForward(world, tunnelOf(socket), dial);
    return servePortChannels(
      world.clock,
      protocol.includes("base64.") ? withBase64Channels(socket) : socket,
      ports,
      dial,
    );
  },
});

async function servePortForward(
  world: World,
  bytes: ByteStream,
  dial: (port: number) => Promise<ByteStream>,
): Promise<void> {
  const pairs = new Map<string, Pair>();

  function onStream(stream: SpdyStream): void {
    const { streamtype, requestid = "", port = "" } = stream.headers;
    const isKnown = streamtype === "error" || streamtype === "data";
    const number = Number(port);
    const isFull = pairs.size >= pairsMax && !pairs.has(requestid);
    if (isFull || !isKnown || !Number.isInteger(number) || number < 1 || number > 65_535) {
      return void stream.reset().catch(() => undefined);
    }
    const pair = pairs.get(requestid) ?? newPair(requestid);
    if (pair[streamtype] !== undefined) return void stream.reset().catch(() => undefined);
    void stream.reply().catch(() => undefined);
    pair[streamtype] = stream;
    if (!pair.error || !pair.data) return;
    pair.cancel();
    pairs.delete(requestid);
    void forward(dial, number, { error: pair.error, data: pair.data });
  }

  function newPair(requestId: string): Pair {
    const cancel = world.clock.after(pairTimeoutMs, () => {
      const late = pairs.get(requestId);
      pairs.delete(requestId);
      for (const stream of [late?.error, late?.data]) void stream?.reset().catch(() => undefined);
    });
    const pair: Pair = { cancel };
    pairs.set(requestId, pair);
    return pair;
  }

  try {
    await new SpdyConnection(bytes, { role: "server", onStream }).closed;
  } finally {
    for (const { cancel } of pairs.values()) cancel();
  }
}

async function forward(
  dial: (port: number) => Promise<ByteStream>,
  port: number,
  { error, data }: { readonly error: SpdyStream; readonly data: SpdyStream },
): Promise<void> {
  let target: ByteStream;
  try {
    target = await dial(port);
  } catch (cause) {
    const message = `error forwarding port ${port} to pod: failed to connect to localhost:${port} inside the pod: ${errorMessage(cause)}`;
    await error.write(new TextEncoder().encode(message)).catch(() => undefined);
    await Promise.allSettled([error.end(), data.end()]);
    return;
  }
  const isOver = new AbortController();
  const inbound = copy(data.readable, target.writable, isOver.signal);
  await copyToStream(target.readable, data);
  // Close the connection when the pod's output ends, even if the client is still sending.
  await Promise.allSettled([data.end(), error.end()]);
  isOver.abort();
  await inbound;
}

async function copy(
  source: ReadableStream<Uint8Array>,
  target: WritableStream<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  try {
    await source.pipeTo(target, { signal });
  } catch {
    // One side is gone. The other direction ends for the same reason.
  }
}

async function copyToStream(source: ReadableStream<Uint8Array>, stream: SpdyStream): Promise<void> {
  const reader = source.getReader();
  try {
    while (true) {
      const { done, value } = await reader.read();
      if (done) return;
      await stream.write(value);
    }
  } catch {
    await reader.cancel().catch(() => undefined);
  }
}

/** Returns the messages of a WebSocket as one stream of bytes. */
function tunnelOf(socket: WebSocketConnection): ByteStream {
  const iterator = socket.messages()[Symbol.asyncIterator]();
  return {
    readable: new ReadableStream<Uint8Array>(
      {
        async pull(controller) {
          const { done, value } = await iterator.next();
          if (done) controller.close();
          else controller.enqueue(value);
        },
        async cancel() {
          await iterator.return?.();
        },
      },
      { highWaterMark: 0 },
    ),
    writable: new WritableStream<Uint8Array>({
      write: (chunk) => socket.send(chunk),
      close: () => socket.close(),
      abort: () => socket.close(1011),
    }),
  };
}
