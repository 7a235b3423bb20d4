/** Streams of simulated processes: exec, attach and connections to ports. */
import { type Clock, concatBytes } from "#lib/base/index.ts";
import type { ByteStream, ProcessSession } from "../types.ts";
import type { SimulatedContainer } from "./container.ts";
import type { ScriptedExecResult } from "./scripts.ts";

const newline = Uint8Array.of(10);

/** Returns a process that computes its output from its complete input. Without input, it runs immediately. */
export function simulatedProcess(
  clock: Clock,
  hasInput: boolean,
  answer: (stdin: string) => ScriptedExecResult | Promise<ScriptedExecResult>,
): ProcessSession {
  const stdout = new TransformStream<Uint8Array, Uint8Array>();
  const stderr = new TransformStream<Uint8Array, Uint8Array>();
  const exited = Promise.withResolvers<number>();
  let stdin = "";
  let isStarted = false;
  let isClosed = false;
  const finish = ({ exitCode, stdout: out = "", stderr: errors = "", delayMs = 0 }: ScriptedExecResult) => {
    const end = () => {
      if (isClosed) return;
      void writeAll(stdout.writable, out);
      void writeAll(stderr.writable, errors);
      exited.resolve(exitCode);
    };
    if (delayMs > 0) clock.after(delayMs, end);
    else end();
  };
  const run = () => {
    if (isStarted) return;
    isStarted = true;
    const answered = answer(stdin);
    if (answered instanceof Promise) void answered.then(finish);
    else finish(answered);
  };
  if (!hasInput) run();
  return {
    async writeStdin(bytes) {
      stdin += new TextDecoder().decode(bytes);
    },
    closeStdin: run,
    stdout: stdout.readable,
    stderr: stderr.readable,
    resize: () => undefined,
    exited: exited.promise,
    close() {
      isStarted = true;
      isClosed = true;
      exited.resolve(137);
    },
  };
}

/** Shows what the container logs from now on. */
export function attachedProcess(container: SimulatedContainer): ProcessSession {
  const unread = container.logCursor(0);
  let unwatch = () => undefined as void;
  const stdout = new ReadableStream<Uint8Array>({
    start(controller) {
      unwatch = container.watch(() => {
        for (const { content } of unread()) controller.enqueue(concatBytes([content, newline]));
        if (container.isRunning) return;
        unwatch();
        controller.close();
      });
    },
    cancel: () => unwatch(),
  });
  return {
    writeStdin: async () => undefined,
    closeStdin: () => undefined,
    stdout,
    stderr: new ReadableStream({ start: (controller) => controller.close() }),
    resize: () => undefined,
    exited: container.exited().then(() => container.status.exitCode),
    close: () => unwatch(),
  };
}

export function requestResponseStream(answer: (request: Uint8Array) => Uint8Array): ByteStream {
  return new TransformStream<Uint8Array, Uint8Array>({
    transform: (chunk, controller) => controller.enqueue(answer(chunk)),
  });
}

async function writeAll(writable: WritableStream<Uint8Array>, text: string): Promise<void> {
  const writer = writable.getWriter();
  try {
    if (text) await writer.write(new TextEncoder().encode(text));
    await writer.close();
  } catch {
    // The reader has canceled the stream.
  }
}
