import { untilAborted } from "../concurrency/sleep.ts";

/** Both directions of a connection. */
export interface ByteStream {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<Uint8Array>;
}

/** Reads exact numbers of bytes from a stream, and never more than were requested. */
export interface ByteReader {
  /** Returns undefined if the stream ends before `length` bytes, discarding any partial data. */
  read(length: number): Promise<Uint8Array | undefined>;
  cancel(): Promise<void>;
}

export function createByteReader(stream: ReadableStream<Uint8Array>): ByteReader {
  const reader = stream.getReader();
  let rest = new Uint8Array();
  return {
    async read(length) {
      if (rest.length >= length) {
        const part = rest.subarray(0, length);
        rest = rest.subarray(length);
        return part;
      }
      const whole = new Uint8Array(length);
      whole.set(rest);
      let filled = rest.length;
      rest = new Uint8Array();
      while (filled < length) {
        const { done, value } = await reader.read();
        if (done) return undefined;
        const used = Math.min(value.length, length - filled);
        whole.set(value.subarray(0, used), filled);
        filled += used;
        rest = value.subarray(used) as Uint8Array<ArrayBuffer>;
      }
      return whole;
    },
    cancel: async () => {
      await reader.cancel().catch(() => undefined);
    },
  };
}

/** Returns a stream that pulls from `chunks` lazily, one chunk per read. */
export function streamFromChunks(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const iterator = (async function* () {
    yield* chunks;
  })();
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { done, value } = await iterator.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: async () => {
        await iterator.return();
      },
    },
    { highWaterMark: 0 },
  );
}

/** Aborts both directions of an unused stream. */
export function closeStream({ readable, writable }: ByteStream): void {
  void Promise.allSettled([writable.abort(), readable.cancel()]);
}

/** Returns two connected streams: bytes written to one are read from the other. */
export function streamPair(): readonly [ByteStream, ByteStream] {
  const there = new TransformStream<Uint8Array, Uint8Array>();
  const back = new TransformStream<Uint8Array, Uint8Array>();
  return [
    { readable: back.readable, writable: there.writable },
    { readable: there.readable, writable: back.writable },
  ];
}

/**
 * Copies bytes in both directions until one side ends and its data is delivered, or `signal` aborts. Write errors are
 * ignored, because a side that stops reading may still have data to send. Never rejects.
 */
export async function joinStreams(first: ByteStream, second: ByteStream, signal?: AbortSignal): Promise<void> {
  const readers = [first.readable.getReader(), second.readable.getReader()] as const;
  const writers = [second.writable.getWriter(), first.writable.getWriter()] as const;
  const copy = async (direction: 0 | 1): Promise<void> => {
    const reader = readers[direction];
    const writer = writers[direction];
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      await writer.write(next.value).catch(() => undefined);
    }
    await writer.close();
  };
  const copied = Promise.race([copy(0), copy(1)]);
  await Promise.allSettled([signal ? untilAborted(copied, signal) : copied]);
  void Promise.allSettled([...writers.map((writer) => writer.abort()), ...readers.map((reader) => reader.cancel())]);
}
