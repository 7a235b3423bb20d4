/**
 * exec and attach: joins a process with a client, over any transport. Bytes are read from one side only after the other
 * side has taken the previous ones.
 */
import type { World } from "#lib/base/index.ts";
import type { ProcessSession } from "#node/runtime/index.ts";

/** A client exists only after the handshake. */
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

/** `RemoteCommandStatus` is a metav1.Status, as the error channel carries it. */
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
  message: `Internal error occurred: ${error instanceof Error ? error.message : String(error)}`,
  reason: "InternalError",
  code: 500,
});

/**
 * The output is read to its end after the process has exited. A child of the process may keep the pipe open, so a
 * silence of this length counts as the end, too.
 */
const silenceAfterExitMs = 500;

interface RemoteCommandOptions {
  readonly process: ProcessSession;
  readonly streams: RemoteCommandStreams;
  readonly reportsExit: boolean;
  /** The process keeps its input open for later clients, so the end of this client's input ends only the session. */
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
    // Input after the end of the process is dropped.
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
  /** Waits for the process, not for the client. */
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
