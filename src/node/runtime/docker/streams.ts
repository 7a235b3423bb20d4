/** Wraps Docker's hijacked connections as demultiplexed `ProcessSession`s with backpressure. */
import { createByteReader } from "#lib/base/index.ts";
import type { ByteStream, LogRecord, ProcessSession } from "../types.ts";

const frameHeaderBytes = 8;
const endOfTransmission = Uint8Array.of(4);

/**
 * Reads the frames of Docker's multiplexed streams: one byte for the stream, three zero bytes, four bytes for the
 * length.
 */
export async function* readFrames(
  source: ReadableStream<Uint8Array>,
): AsyncGenerator<{ readonly stream: "stdout" | "stderr"; readonly payload: Uint8Array }> {
  const reader = createByteReader(source);
  try {
    while (true) {
      const head = await reader.read(frameHeaderBytes);
      if (!head) return;
      const length = new DataView(head.buffer, head.byteOffset).getUint32(4);
      const payload = await reader.read(length);
      if (!payload) return;
      yield { stream: head[0] === 2 ? "stderr" : "stdout", payload };
    }
  } finally {
    await reader.cancel();
  }
}

/** Wraps a process behind a hijacked connection. `exited` fetches the exit code, which the stream does not carry. */
export function hijackedSessionOf(
  { readable, writable }: ByteStream,
  options: {
    readonly tty: boolean;
    readonly exited: (ended: Promise<void>) => Promise<number>;
    readonly resize: (size: { readonly columns: number; readonly rows: number }) => Promise<unknown>;
    readonly close: () => void;
  },
): ProcessSession {
  const writer = writable.getWriter();
  const stdout = new TransformStream<Uint8Array, Uint8Array>();
  const stderr = new TransformStream<Uint8Array, Uint8Array>();
  const ended = distribute(readable, options.tty, {
    stdout: stdout.writable.getWriter(),
    stderr: stderr.writable.getWriter(),
  });
  // A resize is a separate request, and later input must not overtake it.
  let resized: Promise<unknown> = Promise.resolve();
  return {
    async writeStdin(bytes) {
      await resized;
      await writer.write(bytes);
    },
    closeStdin() {
      // A TTY signals EOF with Ctrl-D, not by closing.
      const ended = options.tty ? resized.then(() => writer.write(endOfTransmission)) : writer.close();
      ended.catch(() => undefined);
    },
    stdout: stdout.readable,
    stderr: stderr.readable,
    resize(size) {
      resized = resized.then(() => options.resize(size)).catch(() => undefined);
    },
    exited: options.exited(ended),
    close: options.close,
  };
}

type Sinks = Readonly<Record<"stdout" | "stderr", WritableStreamDefaultWriter<Uint8Array>>>;

/** Resolves when the connection ends. Canceling one stream does not stop the other. */
async function distribute(source: ReadableStream<Uint8Array>, tty: boolean, sinks: Sinks): Promise<void> {
  try {
    if (tty) for await (const chunk of source) await sinks.stdout.write(chunk).catch(() => undefined);
    else
      for await (const { stream, payload } of readFrames(source))
        await sinks[stream].write(payload).catch(() => undefined);
  } catch {
    // A broken connection ends the streams like a closed one.
  }
  await Promise.allSettled([sinks.stdout.close(), sinks.stderr.close()]);
}

/**
 * Parses Docker's log lines, `<time> <content>\n`. They arrive in frames, or as plain text for a container with a TTY.
 */
export async function* readLogRecords(source: ReadableStream<Uint8Array>, tty: boolean): AsyncGenerator<LogRecord> {
  if (!tty) {
    for await (const { stream, payload } of readFrames(source)) yield recordOf(stream, payload);
    return;
  }
  let rest = new Uint8Array();
  for await (const chunk of source) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(newline); end >= 0; end = rest.indexOf(newline)) {
      yield recordOf("stdout", rest.subarray(0, end + 1));
      rest = rest.subarray(end + 1);
    }
  }
  if (rest.length > 0) yield recordOf("stdout", rest);
}

const newline = 10;
const space = 32;

function recordOf(stream: "stdout" | "stderr", line: Uint8Array): LogRecord {
  const blank = line.indexOf(space);
  const partial = line.at(-1) !== newline;
  return {
    time: new TextDecoder().decode(line.subarray(0, blank)),
    stream,
    content: line.slice(blank + 1, partial ? undefined : -1),
    partial,
  };
}
