/** Connects the streams of a process to a connection from the agent. */
import { kill, resizeTerminal } from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import type { ExitStatus } from "../exit-status.ts";
import { stdioStreamIds } from "../protocol.ts";
import type { ShimConnection } from "../connection.ts";
import { InputPump, OutputPump } from "./pump.ts";
import type { Stdio } from "./shim-process.ts";

interface SessionOptions {
  readonly connection: ShimConnection;
  readonly stdio: Stdio;
  readonly pid: number;
  readonly exited: Promise<ExitStatus>;
}

/** Serves an exec session until its process exits. Kills the process if the connection closes. */
export function serveSession({ connection, stdio, pid, exited }: SessionOptions): void {
  const input = stdio.stdin === undefined ? undefined : new InputPump(stdio.stdin, { terminal: stdio.terminal });
  let running = true;
  connection.sendMessage({ type: "ok" });
  const outputs = [{ stream: stdioStreamIds.stdout, fd: stdio.stdout }];
  if (stdio.stderr !== undefined) outputs.push({ stream: stdioStreamIds.stderr as 1, fd: stdio.stderr });
  const pumps = outputs.map(({ stream, fd }) => {
    const pump = new OutputPump(fd, (bytes) => sendStreamData(connection, stream, bytes));
    void pump.done.then(() => connection.sendEnd(stream));
    return pump;
  });
  // Once closed, the descriptor number may be reused for another pod's terminal.
  let hasTerminal = stdio.terminal;
  void pumps[0]!.done.then(() => (hasTerminal = false));
  connection.handle({
    data: (stream, bytes) => {
      void (input?.write(bytes) ?? Promise.resolve())
        // The peer has closed this stream. The bytes are dropped.
        .catch(() => undefined)
        .then(() => connection.acknowledge(stream, bytes.byteLength));
    },
    end: () => input?.end(),
    resize: (size) => {
      if (running && hasTerminal) resizeTerminal(stdio.stdout, size);
    },
    close: () => {
      // The process leads its own session, so its whole process group is killed.
      if (running) kill(-pid, signals.SIGKILL);
      // A background process must not keep the shim's descriptors open forever.
      for (const pump of pumps) pump.cancel();
    },
  });
  void exited.then(async ({ exitCode }) => {
    running = false;
    input?.close();
    for (const pump of pumps) pump.processEnded();
    await Promise.all(pumps.map((pump) => pump.done));
    connection.sendMessage({ type: "exit", exitCode });
    connection.end();
  });
}

/** Sends bytes, keeping at most one window in flight. Drops them if the connection is lost. */
export async function sendStreamData(connection: ShimConnection, stream: number, bytes: Uint8Array): Promise<void> {
  if (!connection.closed) await connection.send(stream, bytes).catch(() => undefined);
}
