/** Moves bytes from and to file descriptors of pipes and terminals. */
import { closeSync, writeSync } from "node:fs";

/**
 * After the process has ended, a pipe that other processes keep open is closed when it has been silent for this long.
 */
const lingerMs = 1000;

/** A pump lets the others run after this many lines, so that a process that floods its output does not stop them. */
const turnLines = 2_000;

/** Resolves when all write ends of the pipe are closed. The descriptor stays open. */
export async function endOfPipe(fd: number): Promise<void> {
  const reader = Bun.file(fd).stream().getReader();
  while (!(await reader.read()).done);
}

export class OutputPump {
  /** Resolves at the end of the stream; never rejects. The descriptor is closed then. */
  readonly done: Promise<void>;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  #reading = false;
  #processEnded = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** `take` may return a promise: the next read waits for it, and so, in the end, does the process. */
  constructor(fd: number, take: (bytes: Uint8Array) => void | Promise<void>) {
    this.#reader = Bun.file(fd).stream().getReader() as ReadableStreamDefaultReader<Uint8Array>;
    this.done = this.#run(take).finally(() => closeSync(fd));
  }

  /** After this call, silence ends the stream. Time that `take` needs does not count as silence. */
  processEnded(): void {
    this.#processEnded = true;
    if (this.#reading) this.#arm();
  }

  /** Ends the stream now. A process that writes to it gets SIGPIPE. */
  cancel(): void {
    void this.#reader.cancel().catch(() => undefined);
  }

  async #run(take: (bytes: Uint8Array) => void | Promise<void>): Promise<void> {
    for (;;) {
      this.#reading = true;
      if (this.#processEnded) this.#arm();
      const chunk = await this.#read();
      this.#reading = false;
      clearTimeout(this.#timer);
      if (!chunk) return;
      for (let start = 0, end; start < chunk.byteLength; start = end) {
        end = endOfTurn(chunk, start);
        await take(chunk.subarray(start, end));
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
  }

  async #read(): Promise<Uint8Array | undefined> {
    try {
      return (await this.#reader.read()).value;
    } catch {
      // A terminal reports EIO when its last process has ended.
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

/**
 * `terminalRetryMs` is the delay before the next attempt when a terminal's input queue is full. The kernel does not
 * signal when it has room.
 */
const terminalRetryMs = 10;

export class InputPump {
  readonly #fd: number;
  /** Terminals end input by a character. Their descriptor cannot have a sink: Bun then stops reading from it. */
  readonly #sink: Bun.FileSink | undefined;
  #closed = false;
  #tail: Promise<void> = Promise.resolve();

  constructor(fd: number, options: { readonly terminal: boolean }) {
    this.#fd = fd;
    this.#sink = options.terminal ? undefined : Bun.file(fd).writer({ highWaterMark: 64 * 1024 });
  }

  /** Resolves when the kernel has taken the bytes, in order. Rejects when the process has closed its input. */
  write(bytes: Uint8Array): Promise<void> {
    const written = this.#tail.then(() => this.#write(bytes));
    this.#tail = written.catch(() => undefined);
    return written;
  }

  /** The process sees the end of its input after what was written. */
  end(): void {
    const endOfTransmission = Uint8Array.of(4);
    this.#tail = this.#tail
      .then(() => (this.#sink ? this.close() : this.#write(endOfTransmission)))
      .catch(() => this.close());
  }

  /** Closes the descriptor at once. */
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
