/**
 * Connects a process to an exec or attach client, over any transport. It applies backpressure: it reads from one side
 * only after the other has accepted the previous bytes.
 */
import { errorMessage, type World } from "#lib/base/index.ts";
import type { ProcessSession } from "#node/runtime/index.ts";

/** An exec or attach client that has completed its handshake. */
export interface RemoteCommandClient {
  /** Passes on the client's input. Resolves when the client is gone. */
  receive(input: RemoteCommandInput): Promise<void>;
  write(stream: "stdout" | "stderr", bytes: Uint8Array): Promise<void>;
  /** Sends the final status and closes. */
  finish(status: RemoteCommandStatus): Promise<void>;
}

export interface RemoteCommandInput {
  stdin(bytes: Uint8Array): Promise<void>;
  stdinEnd(): void;
  resize(size: { readonly columns: number; readonly rows: number }): void;
}

export interface RemoteCommandStreams {
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly tty: boolean;
}

/** The metav1.Status that is sent on the error channel. */
export interface RemoteCommandStatus {
  readonly metadata: Record<string, never>;
  readonly status: "Success" | "Failure";
  readonly message?: string;
  readonly reason?: string;
  readonly details?: { readonly causes: readonly { readonly reason: string; readonly message: string }[] };
  readonly code?: number;
}

const success: RemoteCommandStatus = { metadata: {}, status: "Success" };

export function exitStatus(exitCode: number): RemoteCommandStatus {
  if (exitCode === 0) return success;
  return {
    metadata: {},
    status: "Failure",
    message: `command terminated with exit code ${exitCode}`,
    reason: "NonZeroExitCode",
    details: { causes: [{ reason: "ExitCode", message: String(exitCode) }] },
  };
}

export const internalErrorStatus = (error: unknown): RemoteCommandStatus => ({
  metadata: {},
  status: "Failure",
  message: `Internal error occurred: ${errorMessage(error)}`,
  reason: "InternalError",
  code: 500,
});

/**
 * After the process exits, its output is drained. A child process may keep the pipe open, so the output also counts as
 * ended after this long without data.
 */
const silenceAfterExitMs = 500;

interface RemoteCommandOptions {
  readonly process: ProcessSession;
  readonly streams: RemoteCommandStreams;
  readonly reportsExit: boolean;
  /**
   * If true, closing this client's stdin only ends the session, and the process keeps its stdin open for later clients.
   */
  readonly keepsInput: boolean;
}

export async function serveRemoteCommand(
  world: World,
  client: RemoteCommandClient,
  options: RemoteCommandOptions,
): Promise<void> {
  const { process, streams } = options;
  const pumps = [
    pump(process.stdout, (bytes) => (streams.stdout ? client.write("stdout", bytes) : Promise.resolve())),
    pump(process.stderr, (bytes) =>
      streams.stderr && !streams.tty ? client.write("stderr", bytes) : Promise.resolve(),
    ),
  ];
  const detached = Promise.withResolvers<"detached">();
  const gone = client.receive({
    // Drop input after the process has exited.
    stdin: (bytes) => (streams.stdin ? process.writeStdin(bytes).catch(() => undefined) : Promise.resolve()),
    stdinEnd: () => (options.keepsInput && streams.stdin ? detached.resolve("detached") : process.closeStdin()),
    resize: (size) => process.resize(size),
  });
  const left = gone.then(
    () => "gone" as const,
    () => "gone" as const,
  );
  try {
    const ended = await Promise.race([process.exited, left, detached.promise]);
    if (ended === "gone") return;
    if (ended === "detached") return await client.finish(success);
    const drained = drain(world, pumps);
    if ((await Promise.race([drained, left])) === "gone") return;
    await client.finish(options.reportsExit ? exitStatus(ended) : success);
  } catch (error) {
    await client.finish(internalErrorStatus(error)).catch(() => undefined);
  } finally {
    process.close();
    for (const each of pumps) each.cancel();
  }
}

interface Pump {
  readonly done: Promise<void>;
  /** Returns true while waiting for the process rather than for the client. */
  readonly isIdle: () => boolean;
  readonly chunks: () => number;
  readonly cancel: () => void;
}

function pump(source: ReadableStream<Uint8Array>, write: (bytes: Uint8Array) => Promise<void>): Pump {
  const reader = source.getReader();
  let idle = true;
  let count = 0;
  async function run(): Promise<void> {
    while (true) {
      idle = true;
      const { done, value } = await reader.read();
      if (done) return;
      idle = false;
      count++;
      await write(value);
    }
  }
  // The pump ends when the client is gone. `client.receive` reports that.
  const done = run().catch(() => undefined);
  return { done, isIdle: () => idle, chunks: () => count, cancel: () => void reader.cancel().catch(() => undefined) };
}

async function drain(world: World, pumps: readonly Pump[]): Promise<void> {
  const all = Promise.all(pumps.map(({ done }) => done)).then(() => true);
  while (true) {
    const before = pumps.map(({ chunks }) => chunks()).join();
    const silence = Promise.withResolvers<false>();
    const cancel = world.clock.after(silenceAfterExitMs, () => silence.resolve(false));
    const isDone = await Promise.race([all, silence.promise]);
    cancel();
    const isSilent = pumps.every(({ isIdle }) => isIdle()) && before === pumps.map(({ chunks }) => chunks()).join();
    if (isDone || isSilent) return;
  }
}
