/**
 * Port forwarding over a plain WebSocket, without SPDY, as the Python client uses it. The ports are in the query. The
 * first byte of each message is its channel: `2 × index` for a port's data, and `2 × index + 1` for its errors.
 */
import { type ByteStream, type Clock, errorMessage, raceTimeout } from "#lib/base/index.ts";
import type { WebSocketConnection } from "#lib/websocket/index.ts";
import { sendOnChannel } from "./websocket-client.ts";

/** The empty string is for clients that request no subprotocol, such as kr8s. */
export const portChannelProtocols = ["v4.channel.k8s.io", "v4.base64.channel.k8s.io", ""];
/** Limited because the channel number is one byte. */
export const portChannelsMax = 128;

/** After the client has left, a pod has this long to read the rest of its input, and to close its connection. */
const lingerMs = 30_000;

/** Resolves when all ports have closed their connections, or `lingerMs` after the client has. */
export async function servePortChannels(
  clock: Clock,
  socket: WebSocketConnection,
  ports: readonly number[],
  dial: (port: number) => Promise<ByteStream>,
): Promise<void> {
  const connections = ports.map((port, index) => new PortConnection(socket, { port, channel: 2 * index }, dial));
  const outputs = Promise.all(connections.map((each) => each.forwardOutput())).then(() => socket.close());
  for await (const message of socket.messages()) {
    const channel = message[0] ?? 0;
    if (channel % 2 === 0 && message.length > 1) await connections[channel / 2]?.write(message.subarray(1));
  }
  for (const each of connections) void each.end();
  await raceTimeout(clock, lingerMs, { result: outputs, late: undefined });
  await Promise.all(connections.map((each) => each.abort()));
}

class PortConnection {
  readonly #socket: WebSocketConnection;
  readonly #port: number;
  readonly #channel: number;
  readonly #target: Promise<ByteStream | undefined>;
  #writer: WritableStreamDefaultWriter<Uint8Array> | undefined;
  #reader: { cancel(): Promise<void> } | undefined;

  constructor(
    socket: WebSocketConnection,
    { port, channel }: { readonly port: number; readonly channel: number },
    dial: (port: number) => Promise<ByteStream>,
  ) {
    this.#socket = socket;
    this.#port = port;
    this.#channel = channel;
    this.#target = this.#open(dial);
  }

  async forwardOutput(): Promise<void> {
    const target = await this.#target;
    if (target === undefined) return;
    const reader = (this.#reader = target.readable.getReader());
    try {
      for (let next = await reader.read(); !next.done; next = await reader.read())
        await this.#send(this.#channel, next.value);
    } catch {
      // The pod has reset the connection, or the client is gone.
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#target;
    // Drop input after the pod has closed its connection.
    await this.#writer?.write(bytes).catch(() => undefined);
  }

  /** Never rejects. */
  async end(): Promise<void> {
    await this.#target;
    await this.#writer?.close().catch(() => undefined);
  }

  async abort(): Promise<void> {
    await this.#target;
    void Promise.allSettled([this.#reader?.cancel(), this.#writer?.abort()]);
  }

  /**
   * Sends the port number on both channels, then connects. Returns undefined if the pod refuses the connection or the
   * client is gone. Never rejects.
   */
  async #open(dial: (port: number) => Promise<ByteStream>): Promise<ByteStream | undefined> {
    const number = Uint8Array.of(this.#port & 0xff, this.#port >> 8);
    try {
      await this.#send(this.#channel, number);
      await this.#send(this.#channel + 1, number);
      const target = await dial(this.#port);
      this.#writer = target.writable.getWriter();
      return target;
    } catch (error) {
      const why = errorMessage(error);
      await this.#send(
        this.#channel + 1,
        new TextEncoder().encode(`error forwarding port ${this.#port} to pod: ${why}`),
      ).catch(() => undefined);
      return undefined;
    }
  }

  #send(channel: number, bytes: Uint8Array): Promise<void> {
    return sendOnChannel(this.#socket, channel, bytes);
  }
}
