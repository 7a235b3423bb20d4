/** The protocol v5.channel.k8s.io over a WebSocket: the first byte of each message is the channel. */
import type { Pod } from "#api/types/core.v1.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { withHeader } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import type { Io, ScreenSize } from "../terminal/io.ts";
import type { Session } from "./session.ts";

const channel = { stdin: 0, stdout: 1, stderr: 2, error: 3, resize: 4, close: 255 } as const;
const frameBytesMax = 256 * 1024;

export interface StreamRequest {
  readonly container: string;
  readonly command?: readonly string[];
  readonly stdin: boolean;
  readonly tty: boolean;
}

export function podStreamPath({ metadata }: Pod, verb: "exec" | "attach", request: StreamRequest): string {
  const { container, command = [], stdin, tty } = request;
  const query = new URLSearchParams({ container, stdout: "true" });
  if (!tty) query.set("stderr", "true");
  if (stdin) query.set("stdin", "true");
  if (tty) query.set("tty", "true");
  for (const word of command) query.append("command", word);
  return `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}/${verb}?${query}`;
}

interface ExecOptions {
  readonly input: AsyncIterable<Uint8Array> | undefined;
  readonly tty: boolean;
}

/** Returns the exit code of the remote process. */
export async function runRemoteCommand(io: Io, session: Session, path: string, options: ExecOptions): Promise<number> {
  const connection = await session.openSocket(path, "v5.channel.k8s.io", io.signal);
  const send = (id: number, bytes: Uint8Array) => connection.send(withHeader([id], bytes));
  const resize = ({ columns, rows }: ScreenSize) =>
    void send(channel.resize, new TextEncoder().encode(JSON.stringify({ Width: columns, Height: rows })));
  const restore = options.tty ? io.enterRawMode?.(resize) : undefined;
  try {
    const received = receive(io, connection.messages);
    // The command may exit before the input ends. A read error on the input ends the session.
    return await (options.input
      ? Promise.race([received, sendInput(options.input, send).then(() => received)])
      : received);
  } finally {
    restore?.();
    connection.close();
  }
}

/** Closes the standard input of the remote command when `input` ends. */
async function sendInput(
  input: AsyncIterable<Uint8Array>,
  send: (id: number, bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  for await (const chunk of input) {
    for (let start = 0; start < chunk.length; start += frameBytesMax) {
      await send(channel.stdin, chunk.subarray(start, start + frameBytesMax));
    }
  }
  await send(channel.close, new Uint8Array([channel.stdin]));
}

async function receive(io: Io, messages: AsyncIterable<Uint8Array>): Promise<number> {
  let exitCode: number | undefined;
  for await (const message of messages) {
    const content = message.subarray(1);
    if (message[0] === channel.stdout) await io.write(content, "stdout");
    else if (message[0] === channel.stderr) await io.write(content, "stderr");
    else if (message[0] === channel.error) exitCode = readExit(io, new TextDecoder().decode(content));
  }
  if (exitCode === undefined) {
    throw new UsageError("the connection closed before the command finished; it may still be running in the container");
  }
  return exitCode;
}

function readExit(io: Io, text: string): number {
  const status = JSON.parse(text) as Status;
  if (status.status === "Success") return 0;
  const code = status.details?.causes?.find((cause) => cause.reason === "ExitCode")?.message;
  if (code !== undefined) {
    io.error(`command terminated with exit code ${code}\n`);
    return Number(code);
  }
  io.error(`error: ${status.message ?? "the command could not be run"}\n`);
  return 1;
}
