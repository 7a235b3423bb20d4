/** Moves bytes from and to file descriptors of pipes and terminals. */
import { closeSync, writeSync } from "node:fs";

/**
 * After the process has exited, other processes may still hold its pipe open. The pipe is closed once it has been idle
 * for this long.
 */
const lingerMs = 1000;

/** A pump yields after this many lines, so that a process that floods its output cannot starve other processes. */
const turnLines = 2_000;
/** A process that writes less often than this needs no yield, which would double the cost of a single line. */
const quietMs = 10;

/** Waits until all write ends of the pipe are closed. Leaves the descriptor open. */
export async function waitForPipeEof(fd: number): Promise<void> {
  const reader = Bun.file(fd).stream().getReader();
  while (!(await reader.read()).done);
}

export class OutputPump {
  /** Resolves after EOF, once the descriptor is closed. Never rejects. */
  readonly done: Promise<void>;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  #reading = false;
  #processEnded = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** If `take` returns a promise, the next read waits for it, which applies backpressure to the process. */
  constructor(fd: number, take: (bytes: Uint8Array) => void | Promise<void>) {
    this.#reader = Bun.file(fd).stream().getReader() as ReadableStreamDefaultReader<Uint8Array>;
    this.done = this.#run(take).finally(() => closeSync(fd));
  }

  /** Starts the idle timeout that ends the stream. Time spent in `take` does not count as idle. */
  processEnded(): void {
    this.#processEnded = true;
    if (this.#reading) this.#arm();
  }

  /** Ends the stream now. A process that writes to it gets SIGPIPE. */
  cancel(): void {
    void this.#reader.cancel().catch(() => undefined);
  }

  async #run(take: (bytes: Uint8Array) => void | Promise<void>): Promise<void> {
    for (let takenMs = -Infinity; ;) {
      this.#reading = true;
      if (this.#processEnded) this.#arm();
      const chunk = await this.#read();
      this.#reading = false;
      clearTimeout(this.#timer);
      if (!chunk) return;
      for (let start = 0, end; start < chunk.byteLength; start = end) {
        end = endOfTurn(chunk, start);
        await take(chunk.subarray(start, end));
        const isQuiet = end === chunk.byteLength && performance.now() - takenMs > quietMs;
        if (!isQuiet) await new Promise((resolve) => setImmediate(resolve));
        takenMs = performance.now();
      }
    }
  }

  async #read(): Promise<Uint8Array | undefined> {
    try {
      return (await this.#reader.read()).value;
    } catch {
      // A terminal returns EIO after its last process exits.
      return undefined;
    }
  }

  #arm(): void {
    this.#timer = setTimeout(() => this.cancel(), lingerMs);
  }
}

function endOfTurn(chunk: Uint8Array, start: number): number {
  let end = start;
  for (let lines = 0; lines < turnLines; lines++) {
    end = chunk.indexOf(0x0a, end) + 1;
    if (end === 0) return chunk.byteLength;
  }
  return end;
}

/** The retry delay when a terminal's input queue is full. The kernel does not signal when space is available. */
const terminalRetryMs = 10;

export class InputPump {
  readonly #fd: number;
  /**
   * Undefined for a terminal, which signals EOF with a character. Bun stops reading from a descriptor that has a sink.
   */
  readonly #sink: Bun.FileSink | undefined;
  #closed = false;
  #tail: Promise<void> = Promise.resolve();

  constructor(fd: number, options: { readonly terminal: boolean }) {
    this.#fd = fd;
    this.#sink = options.terminal ? undefined : Bun.file(fd).writer({ highWaterMark: 64 * 1024 });
  }

  /** Writes bytes in order and waits for the kernel to accept them. Throws if the process has closed its input. */
  write(bytes: Uint8Array): Promise<void> {
    const written = this.#tail.then(() => this.#write(bytes));
    this.#tail = written.catch(() => undefined);
    return written;
  }

  /** Sends EOF after all pending writes. */
  end(): void {
    const endOfTransmission = Uint8Array.of(4);
    this.#tail = this.#tail
      .then(() => (this.#sink ? this.close() : this.#write(endOfTransmission)))
      .catch(() => this.close());
  }

  /** Closes the descriptor immediately. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    const ended = this.#sink?.end();
    if (ended instanceof Promise) ended.catch(() => undefined);
    closeSync(this.#fd);
  }

  async #write(bytes: Uint8Array): Promise<void> {
    if (this.#closed) throw new Error("stdin is closed");
    if (this.#sink) {
      await this.#sink.write(bytes);
      await this.#sink.flush();
      return;
    }
    for (let offset = 0; offset < bytes.byteLength;) {
      if (this.#closed) throw new Error("stdin is closed");
      const written = writeNow(this.#fd, bytes.subarray(offset));
      offset += written;
      if (written === 0) await new Promise((resolve) => setTimeout(resolve, terminalRetryMs));
    }
  }
}

function writeNow(fd: number, bytes: Uint8Array): number {
  try {
    return writeSync(fd, bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return 0;
    throw error;
  }
}
