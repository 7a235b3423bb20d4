/** Exec and attach over SPDY, used by kubectl before 1.29, and as a fallback by newer versions. */
import type { World } from "#lib/base/index.ts";
import type { ByteStream } from "#node/runtime/index.ts";
import type { RemoteCommandClient, RemoteCommandInput, RemoteCommandStreams } from "./remote-command.ts";
import { SpdyConnection, type SpdyStream } from "#lib/spdy/index.ts";
import { parseTerminalSize } from "./websocket-client.ts";

export const spdyCommandProtocols = ["v4.channel.k8s.io"] as const;

const streamTypes = ["error", "stdin", "stdout", "stderr", "resize"] as const;
type StreamType = (typeof streamTypes)[number];

const streamsTimeoutMs = 30_000;

/**
 * Resolves once the client has opened the streams that its request implies. Some clients request a TTY without telling
 * client-go, and so open `stderr` instead of `resize`. Upstream only counts the streams, and therefore accepts those
 * clients too.
 */
export async function acceptSpdyClient(
  world: World,
  bytes: ByteStream,
  wanted: RemoteCommandStreams,
): Promise<RemoteCommandClient> {
  const streams = new Map<StreamType, SpdyStream>();
  const complete = Promise.withResolvers<void>();
  const expected = new Set<StreamType>(["error"]);
  if (wanted.stdin) expected.add("stdin");
  if (wanted.stdout) expected.add("stdout");
  if (wanted.stderr && !wanted.tty) expected.add("stderr");
  const count = expected.size + (wanted.tty ? 1 : 0);

  const connection = new SpdyConnection(bytes, {
    role: "server",
    onStream(stream) {
      const type = streamTypes.find((each) => each === stream.headers.streamtype);
      if (!type || streams.has(type)) return void stream.reset().catch(() => undefined);
      streams.set(type, stream);
      void stream.reply().catch(() => undefined);
      if (streams.size >= count && [...expected].every((each) => streams.has(each))) complete.resolve();
    },
  });
  const cancel = world.clock.after(streamsTimeoutMs, () =>
    complete.reject(new Error("timed out waiting for client to create streams")),
  );
  connection.closed.then(
    () => complete.reject(new Error("the client disconnected")),
    (error: unknown) => complete.reject(error),
  );
  try {
    await complete.promise;
  } catch (error) {
    await connection.close();
    throw error;
  } finally {
    cancel();
  }

  return {
    async receive(input) {
      void readStdin(streams.get("stdin"), input);
      void readResize(streams.get("resize"), input);
      await connection.closed.catch(() => undefined);
    },
    write: (type, chunk) => streams.get(type)?.write(chunk) ?? Promise.resolve(),
    async finish(status) {
      await streams.get("error")!.write(new TextEncoder().encode(JSON.stringify(status)));
      for (const stream of streams.values()) await stream.end();
      await connection.close();
    },
  };
}

async function readStdin(stream: SpdyStream | undefined, input: RemoteCommandInput): Promise<void> {
  if (!stream) return;
  try {
    for await (const chunk of stream.readable) await input.stdin(chunk);
    input.stdinEnd();
  } catch {
    // The client reset the stream, or is gone. `receive` reports the latter.
  }
}

async function readResize(stream: SpdyStream | undefined, input: RemoteCommandInput): Promise<void> {
  if (!stream) return;
  try {
    for await (const chunk of stream.readable) {
      // Each line is a JSON object. Only the last size counts.
      const last = new TextDecoder().decode(chunk).trim().split("\n").at(-1) ?? "";
      const size = parseTerminalSize(new TextEncoder().encode(last));
      if (size) input.resize(size);
    }
  } catch {
    // The client reset the stream, or is gone. `receive` reports the latter.
  }
}
