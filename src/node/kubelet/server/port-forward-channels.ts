/**
 * Port forwarding over a plain WebSocket, without SPDY, as the Python client uses it. The ports are in the query. The
 * first byte of each message is its channel: `2 × index` for a port's data, and `2 × index + 1` for its errors.
 */
import { type ByteStream, errorMessage } from "#lib/base/index.ts";
import type { WebSocketConnection } from "#lib/websocket/index.ts";
import { sendOnChannel } from "./websocket-client.ts";

/** The empty string is for clients that request no subprotocol, such as kr8s. */
export const portChannelProtocols = ["v4.channel.k8s.io", "v4.base64.channel.k8s.io", ""];
/** Limited because the channel number is one byte. */
export const portChannelsMax = 128;

/** Resolves when the client or all ports have closed their connections. */
export async function servePortChannels(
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
  await Promise.all(connections.map((each) => each.close()));
  await outputs;
}

class PortConnection {
  readonly #socket: WebSocketConnection;
  readonly #port: number;
  readonly #channel: number;
  readonly #target: Promise<ByteStream | undefined>;
  #writer: WritableStreamDefaultWriter<Uint8Array> | undefined;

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
    try {
      for await (const chunk of target.readable) await this.#send(this.#channel, chunk);
    } catch {
      // The pod has reset the connection, or the client is gone.
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#target;
    // Drop input after the pod has closed its connection.
    await this.#writer?.write(bytes).catch(() => undefined);
  }

  async close(): Promise<void> {
    await this.#target;
    await this.#writer?.abort().catch(() => undefined);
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
