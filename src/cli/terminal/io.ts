/** Standard input, output and error of a command. Tests use buffers instead. */
export interface Io {
  readonly out: (text: string) => void;
  readonly error: (text: string) => void;
  /** Writes a part of a stream. Resolves when the reader is ready for more. */
  readonly write: (bytes: Uint8Array, to?: "stdout" | "stderr") => Promise<void>;
  /** Standard error is a terminal, so progress can be shown there. */
  readonly interactive: boolean;
  /** `screen` is present if standard output is a terminal that can move its cursor. */
  readonly screen?: () => ScreenSize;
  /** Standard input and standard error are terminals, so questions can be asked. */
  readonly canAsk: boolean;
  /** Resolves with one line of input, without the line end. */
  readonly ask: (question: string) => Promise<string>;
  readonly readStdin: () => Promise<string>;
  /** After this call, a closed pipe on standard output does not end the process. Servers need this. */
  readonly detach: () => void;
  /** `signal` aborts at the first Ctrl-C. The second one ends the process. */
  readonly signal: AbortSignal;
}

export interface ScreenSize {
  readonly rows: number;
  readonly columns: number;
}

/** `exitCodeBrokenPipe` is the exit code that shells report for a program that SIGPIPE ended. */
const exitCodeBrokenPipe = 141;

export function processIo(): Io {
  const abort = new AbortController();
  let detached = false;
  process.once("SIGINT", () => abort.abort());
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE") throw error;
      if (!detached) process.exit(exitCodeBrokenPipe); // `agent get pods | head -1`
    });
  }
  return {
    out: (text) => void process.stdout.write(text),
    error: (text) => void process.stderr.write(text),
    write: (bytes, to = "stdout") => writeFully(process[to], bytes),
    interactive: process.stderr.isTTY === true,
    ...(process.stdout.isTTY && process.env["TERM"] !== "dumb" && { screen }),
    canAsk: process.stdin.isTTY === true && process.stderr.isTTY === true,
    ask,
    detach: () => void (detached = true),
    readStdin: () => Bun.stdin.text(),
    signal: abort.signal,
  };
}

const screen = (): ScreenSize => ({ rows: process.stdout.rows || 24, columns: process.stdout.columns || 80 });

const draining = new WeakMap<NodeJS.WriteStream, Promise<void>>();

function writeFully(stream: NodeJS.WriteStream, bytes: Uint8Array): Promise<void> {
  if (bytes.length === 0 || stream.write(bytes)) return Promise.resolve();
  // Several writers can wait for the same stream, with one listener.
  let drained = draining.get(stream);
  if (!drained) {
    drained = new Promise<void>((resolve) => stream.once("drain", resolve)).finally(() => draining.delete(stream));
    draining.set(stream, drained);
  }
  return drained;
}

async function ask(question: string): Promise<string> {
  process.stderr.write(question);
  for await (const line of console) return line;
  return "";
}
