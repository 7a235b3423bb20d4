/** The agent's side of the shim's socket. */
import { type ByteStream, type ExecOptions, type ProcessSession, RuntimeError } from "../../types.ts";
import { type ShimConnection, connectShim } from "../connection.ts";
import {
  type ControlRequest,
  type ExitEvent,
  type ShimResponse,
  type ShimRequest,
  type StateEvent,
  stdioStreamIds,
} from "../protocol.ts";
import type { ResolvedUser } from "../users.ts";
import type { ContainerState } from "../records.ts";

/** The shim exited before it responded. The request may or may not have taken effect. */
export class ShimDisconnectedError extends RuntimeError {
  constructor(cause: unknown) {
    super("NotRunning", "the connection to the shim was lost", cause);
  }
}

/** Sends a request and waits for the shim to confirm it. Closes the connection on error. */
export async function sendShimRequest(
  connection: ShimConnection,
  request: ShimRequest | ControlRequest,
): Promise<void> {
  connection.sendMessage(request);
  let answer: ShimResponse;
  try {
    answer = (await connection.nextMessage()) as ShimResponse;
  } catch (error) {
    throw new ShimDisconnectedError(error);
  }
  if (answer.type === "ok") return;
  connection.end();
  throw new RuntimeError(answer.errorType, answer.message);
}

/** A client for the socket of one sandbox. */
export class ShimClient {
  readonly #path: string;
  readonly #ensureShim: () => Promise<boolean>;

  /**
   * `ensureShim` is called when nothing is listening on the socket. That callback starts a shim, or returns false if
   * the sandbox has exited.
   */
  constructor(socketPath: string, ensureShim: () => Promise<boolean>) {
    this.#path = socketPath;
    this.#ensureShim = ensureShim;
  }

  /**
   * Sends a request and waits for confirmation. If the shim exits first, the request is sent to the replacement shim.
   */
  async call(request: ShimRequest): Promise<void> {
    for (;;) {
      try {
        return (await this.#open(request)).end();
      } catch (error) {
        if (!(error instanceof ShimDisconnectedError)) throw error;
      }
    }
  }

  /**
   * Watches the states of all containers. Returns once connected, and throws if the sandbox has exited. Calls `lost`
   * once if the shim or the sandbox exits later.
   */
  async watch(changed: (containerId: string, state: ContainerState) => void, lost: () => void): Promise<() => void> {
    const connection = await this.#connect();
    let ended = false;
    connection.handle({
      message: (message) => {
        const event = message as StateEvent;
        changed(event.containerId, event.state);
      },
      close: () => {
        if (!ended) lost();
      },
    });
    connection.sendMessage({ type: "watch" } satisfies ShimRequest);
    return () => {
      ended = true;
      connection.end();
    };
  }

  async exec(containerId: string, options: ExecOptions, user?: ResolvedUser): Promise<ProcessSession> {
    const { command, tty, stdin } = options;
    const connection = await this.#open({ type: "exec", containerId, command, tty, stdin, user });
    return createSession(connection, stdin);
  }

  async attach(containerId: string, options: { readonly stdin: boolean }): Promise<ProcessSession> {
    const connection = await this.#open({ type: "attach", containerId, stdin: options.stdin });
    return createSession(connection, options.stdin);
  }

  async dial(port: number): Promise<ByteStream> {
    const connection = await this.#open({ type: "dial", port });
    const incoming = new IncomingStream(connection, stdioStreamIds.stdout);
    connection.handle({
      data: (_, bytes) => incoming.push(bytes),
      end: () => incoming.end(),
      close: () => incoming.end(),
    });
    const writable = new WritableStream<Uint8Array>({
      write: (bytes) => connection.send(stdioStreamIds.stdin, bytes),
      close: () => connection.flush(stdioStreamIds.stdin).then(() => connection.sendEnd(stdioStreamIds.stdin)),
      abort: () => connection.end(),
    });
    return { readable: incoming.readable(() => connection.end()), writable };
  }

  async #connect(): Promise<ShimConnection> {
    for (;;) {
      try {
        return await connectShim(this.#path);
      } catch (error) {
        if (!(await this.#ensureShim())) throw new RuntimeError("NotRunning", "the sandbox is not running", error);
      }
    }
  }

  async #open(request: ShimRequest): Promise<ShimConnection> {
    const connection = await this.#connect();
    await sendShimRequest(connection, request);
    return connection;
  }
}

/** The exit code reported for a process whose shim has exited. */
const exitCodeLost = 137;

function createSession(connection: ShimConnection, stdin: boolean): ProcessSession {
  const outputs = [stdioStreamIds.stdout, stdioStreamIds.stderr].map(
    (stream) => new IncomingStream(connection, stream),
  );
  const output = (stream: number) => (stream === stdioStreamIds.stderr ? outputs[1]! : outputs[0]!);
  let gone = false;
  const exited = new Promise<number>((resolve) => {
    connection.handle({
      message: (message) => {
        gone = true;
        resolve((message as ExitEvent).exitCode);
        for (const stream of outputs) stream.end();
      },
      data: (stream, bytes) => output(stream).push(bytes),
      end: (stream) => output(stream).end(),
      close: () => {
        gone = true;
        resolve(exitCodeLost);
        for (const stream of outputs) stream.end();
      },
    });
  });
  let stdinOpen = stdin;
  return {
    async writeStdin(bytes) {
      if (gone) throw new RuntimeError("NotRunning", "the process is gone");
      if (!stdinOpen) throw new RuntimeError("Unsupported", "stdin is not open");
      // The caller may reuse its buffer immediately.
      if (bytes.byteLength > 0) await connection.send(stdioStreamIds.stdin, bytes);
    },
    closeStdin() {
      if (!stdinOpen) return;
      stdinOpen = false;
      connection.sendEnd(stdioStreamIds.stdin);
    },
    stdout: outputs[0]!.readable(),
    stderr: outputs[1]!.readable(),
    resize: (size) => connection.sendResize(size),
    exited,
    close: () => connection.end(),
  };
}

/** Acknowledges bytes as the consumer reads them, so that a slow consumer applies backpressure to the process. */
class IncomingStream {
  readonly #connection: ShimConnection;
  readonly #stream: number;
  readonly #queue: Uint8Array[] = [];
  #ended = false;
  #wake: (() => void) | undefined;

  constructor(connection: ShimConnection, stream: number) {
    this.#connection = connection;
    this.#stream = stream;
  }

  push(bytes: Uint8Array): void {
    if (this.#ended) return;
    this.#queue.push(bytes);
    this.#wake?.();
  }

  end(): void {
    this.#ended = true;
    this.#wake?.();
  }

  readable(cancelled?: () => void): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          while (this.#queue.length === 0 && !this.#ended) {
            await new Promise<void>((resolve) => (this.#wake = resolve));
          }
          const bytes = this.#queue.shift();
          if (!bytes) return controller.close();
          controller.enqueue(bytes);
          this.#connection.acknowledge(this.#stream, bytes.byteLength);
        },
        cancel: () => {
          // The reader is gone. Acknowledge all bytes immediately so that the process does not block.
          for (const bytes of this.#queue.splice(0)) this.#connection.acknowledge(this.#stream, bytes.byteLength);
          this.push = (bytes) => this.#connection.acknowledge(this.#stream, bytes.byteLength);
          cancelled?.();
        },
      },
      { highWaterMark: 0 },
    );
  }
}
