import { concatBytes } from "#lib/base/index.ts";
import type { Io } from "../../terminal/io.ts";

/** Reads a container's log from its start. `query` has parameters of `pods/log`. */
type ReadLog = (query: Readonly<Record<string, string>>) => AsyncIterable<Uint8Array>;

/** The most output that is recovered from the moment between reading the log and attaching. */
const gapBytesMax = 16 * 1024 * 1024;
const newline = 0x0a;

/**
 * Prints all output of a container that starts before the client can attach. The attached stream has only what the
 * container writes later, so the beginning comes from the log.
 */
export class ContainerOutput {
  /** Whether the attached stream has delivered output. The log is then no longer needed. */
  isAttached = false;
  readonly #io: Io;
  readonly #readLog: ReadLog;
  #printedLogBytes = 0;

  constructor(io: Io, readLog: ReadLog) {
    this.#io = io;
    this.#readLog = readLog;
  }

  /** Prints the part of the log that has not been printed yet. */
  async printLog(query: Parameters<ReadLog>[0] = {}): Promise<void> {
    for await (const chunk of this.#readUnprinted(query)) await this.#io.write(chunk);
  }

  /** Prints a chunk of the attached stream. Before the first one, prints what the log has ahead of it. */
  readonly printAttached: Io["write"] = async (chunk, to) => {
    if (!this.isAttached && chunk.length > 0) {
      this.isAttached = true;
      const limitBytes = String(this.#printedLogBytes + gapBytesMax);
      const logged = concatBytes(await Array.fromAsync(this.#readUnprinted({ limitBytes })));
      await this.#io.write(logged.subarray(0, findChunk(logged, chunk)));
    }
    await this.#io.write(chunk, to);
  };

  async *#readUnprinted(query: Parameters<ReadLog>[0]): AsyncGenerator<Uint8Array> {
    let offset = 0;
    for await (const chunk of this.#readLog(query)) {
      const unprinted = chunk.subarray(this.#printedLogBytes - offset);
      offset += chunk.length;
      this.#printedLogBytes += unprinted.length;
      yield unprinted;
    }
  }
}

/**
 * Returns the offset of `chunk` in the log, or the log's length. The streams share no positions, so this compares their
 * content. It picks the last match, because repeating a line is better than losing one.
 */
function findChunk(logged: Uint8Array, chunk: Uint8Array): number {
  // A runtime may hold back an incomplete line.
  const lines = chunk.subarray(0, chunk.lastIndexOf(newline) + 1 || chunk.length);
  const decoder = new TextDecoder("latin1");
  const offset = decoder.decode(logged).lastIndexOf(decoder.decode(lines));
  return offset < 0 ? logged.length : offset;
}
