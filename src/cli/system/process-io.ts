/** The `Io` implementation for a real process. */
import { escapeControls } from "#lib/base/index.ts";
import { systemClock } from "#lib/base/io.ts";
import type { Io, ScreenSize } from "../terminal/io.ts";
import { readStreamText, systemFiles } from "./files.ts";
import { enterRawMode } from "./raw-mode.ts";

/** The API client is loaded only by commands that connect. */
export const systemIoDefaults: Pick<Io, "clock" | "files" | "connect" | "toKubectlCommand"> = {
  clock: systemClock,
  files: systemFiles,
  connect: async (options) => (await import("./kubeconfig.ts")).connectWithKubeconfig(options),
  toKubectlCommand: async (words) => (await import("./kubeconfig.ts")).toKubectlCommand(words),
};

/** The exit code that shells report for a process killed by SIGPIPE. */
const exitCodeBrokenPipe = 141;
const exitCodeInterrupted = 130;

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
    out: (text) => void write(process.stdout, escapeControls(text)),
    error: (text) => void write(process.stderr, escapeControls(text)),
    write: (bytes, to = "stdout") => writeFully(process[to], bytes),
    interactive: process.stderr.isTTY === true,
    ...(process.stdout.isTTY && process.env["TERM"] !== "dumb" && { screen }),
    canAsk: process.stdin.isTTY === true && process.stderr.isTTY === true,
    ask,
    detach: () => {
      detached = true;
    },
    readStdin: () => readStreamText("standard input", Bun.stdin.stream()),
    streamStdin: () => Bun.stdin.stream(),
    ...(process.stdin.isTTY && { enterRawMode: useRawTerminal }),
    signal: abort.signal,
    ...systemIoDefaults,
  };
}

const screen = (): ScreenSize => ({ rows: process.stdout.rows || 24, columns: process.stdout.columns || 80 });

const lastWrites = new Map<NodeJS.WriteStream, Promise<unknown>>();

/**
 * Waits until all output has been handed to the OS. `process.exit` would drop output that is blocked on a full pipe.
 */
export async function flushOutput(): Promise<void> {
  await Promise.all(lastWrites.values());
}

/** Returns false if the stream's buffer is full. */
function write(stream: NodeJS.WriteStream, data: string | Uint8Array): boolean {
  // Bun completes an empty write before the earlier ones.
  if (data.length === 0) return true;
  const { promise, resolve } = Promise.withResolvers<unknown>();
  lastWrites.set(stream, promise);
  return stream.write(data, resolve);
}

const draining = new WeakMap<NodeJS.WriteStream, Promise<void>>();

function writeFully(stream: NodeJS.WriteStream, bytes: Uint8Array): Promise<void> {
  if (write(stream, bytes)) return Promise.resolve();
  // Concurrent writers share one `drain` listener.
  let drained = draining.get(stream);
  if (!drained) {
    drained = new Promise<void>((resolve) => stream.once("drain", resolve)).finally(() => draining.delete(stream));
    draining.set(stream, drained);
  }
  return drained;
}

async function ask(question: string, { isSecret = false } = {}): Promise<string> {
  if (isSecret) return askSecret(question);
  process.stderr.write(escapeControls(question));
  for await (const line of console) return line;
  return "";
}

/** Without an output stream, readline edits the line but does not echo it. */
async function askSecret(question: string): Promise<string> {
  const lines = (await import("node:readline")).createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(escapeControls(question));
  const answer = await new Promise<string | undefined>((resolve) => {
    lines.once("line", resolve);
    lines.once("close", () => resolve(""));
    lines.once("SIGINT", () => resolve(undefined));
  });
  lines.close();
  process.stderr.write("\n");
  return answer ?? process.exit(exitCodeInterrupted);
}

function useRawTerminal(onSize: (size: ScreenSize) => void): () => void {
  const { stdin, stdout } = process;
  const report = () => onSize(screen());
  const restore = enterRawMode(stdin);
  stdout.on("resize", report);
  report();
  return () => {
    stdout.off("resize", report);
    restore();
  };
}
