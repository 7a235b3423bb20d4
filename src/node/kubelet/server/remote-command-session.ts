/** Exec and attach sessions: parses the request's options, and connects the client to the process. */
import { signalCommand } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import { createWebSocket } from "#lib/websocket/index.ts";
import { type Runtime, RuntimeError } from "#node/runtime/index.ts";
import { RequestError } from "./request-error.ts";
import {
  exitStatus,
  internalErrorStatus,
  type RemoteCommandClient,
  type RemoteCommandStreams,
  serveRemoteCommand,
} from "./remote-command.ts";
import type { StreamSessionOptions, StreamTransport } from "./session.ts";
import { acceptSpdyClient, spdyCommandProtocols } from "./spdy-client.ts";
import { channelProtocols, createWebSocketClient } from "./websocket-client.ts";

export interface RemoteCommand {
  /** Undefined for attach. */
  readonly command: readonly string[] | undefined;
  /** The API server has authorized this user. Undefined for the container's own user. */
  readonly user?: string | undefined;
  readonly streams: RemoteCommandStreams;
}

/**
 * Accepts both spellings: upstream's kubelet uses input, output and error, and its API server uses stdin, stdout and
 * stderr.
 */
export function remoteCommandOf(query: URLSearchParams, isExec: boolean): RemoteCommand {
  const has = (...names: readonly string[]) => names.some((name) => ["1", "true"].includes(query.get(name) ?? ""));
  const tty = has("tty");
  const streams = {
    stdin: has("input", "stdin"),
    stdout: has("output", "stdout"),
    // A TTY merges stderr into stdout.
    stderr: has("error", "stderr") && !tty,
    tty,
  };
  if (!streams.stdin && !streams.stdout && !streams.stderr) {
    throw new RequestError(400, "you must specify at least 1 of stdin, stdout, stderr");
  }
  const command = query.getAll("command");
  if (isExec && command.length === 0) throw new RequestError(400, "you must specify at least 1 command");
  return { command: isExec ? command : undefined, user: query.get("user") ?? undefined, streams };
}

export function remoteCommandSession({
  world,
  runtime,
  transport,
  containerId,
  stdinOnce,
  command,
  user,
  streams,
}: RemoteCommand & {
  readonly world: World;
  readonly runtime: Runtime;
  readonly transport: StreamTransport;
  readonly containerId: string;
  /** From the container's spec. */
  readonly stdinOnce: boolean;
}): StreamSessionOptions {
  const { stdin, tty } = streams;
  return {
    protocols: { websocket: channelProtocols, spdy: spdyCommandProtocols },
    async serve(stream, protocol) {
      const client =
        transport === "spdy"
          ? await acceptSpdyClient(world, stream, streams)
          : createWebSocketClient(createWebSocket(stream), { protocol, streams });
      if (command?.[0] === signalCommand) return sendSignal(client, runtime, { containerId, signal: command[1] ?? "" });
      const started = command
        ? runtime.exec(containerId, { command, tty, stdin, ...(user !== undefined && { user }) })
        : runtime.attach(containerId, { stdin, tty });
      const process = await started.catch((error: unknown) => reportFailure(client, error));
      const mode = { reportsExit: command !== undefined, keepsInput: command === undefined && !stdinOnce };
      if (process) await serveRemoteCommand(world, client, { process, streams, ...mode });
    },
  };
}

async function sendSignal(
  client: RemoteCommandClient,
  runtime: Runtime,
  { containerId, signal }: { readonly containerId: string; readonly signal: string },
): Promise<void> {
  try {
    if (!runtime.signalContainer)
      throw new RuntimeError("Unsupported", `the ${runtime.name} runtime cannot send signals`);
    await runtime.signalContainer(containerId, signal);
  } catch (error) {
    return reportFailure(client, error);
  }
  ignoreInput(client);
  await client.finish(exitStatus(0));
}

function ignoreInput(client: RemoteCommandClient): void {
  const ignored = { stdin: async () => undefined, stdinEnd: () => undefined, resize: () => undefined };
  void client.receive(ignored).catch(() => undefined);
}

/** After the 101 response, the error channel is the only way to tell the client that the command did not start. */
async function reportFailure(client: RemoteCommandClient, error: unknown): Promise<undefined> {
  ignoreInput(client);
  const why = error instanceof RuntimeError ? error.message : `internal error: ${String(error)}`;
  await client.finish(internalErrorStatus(`error executing command in container: ${why}`));
  return undefined;
}
