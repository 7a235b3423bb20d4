/** Exec and attach sessions: parses the request's options, and connects the client to the process. */
import { signalCommand } from "#api/index.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { createWebSocket } from "#lib/websocket/index.ts";
import { type Runtime, RuntimeError } from "#node/runtime/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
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
import type { VolumeArchives } from "../storage/volume-archives.ts";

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
  return sessionOf({ world, transport, streams }, async (client) => {
    if (command?.[0] === signalCommand) return sendSignal(client, runtime, { containerId, signal: command[1] ?? "" });
    const started = command
      ? runtime.exec(containerId, { command, tty, stdin, ...(user !== undefined && { user }) })
      : runtime.attach(containerId, { stdin, tty });
    const process = await started.catch((error: unknown) => reportFailure(client, error));
    const mode = { reportsExit: command !== undefined, keepsInput: command === undefined && !stdinOnce };
    if (process) await serveRemoteCommand(world, client, { process, streams, ...mode });
  });
}

interface SessionRequest extends Pick<RemoteCommand, "streams"> {
  readonly world: World;
  readonly transport: StreamTransport;
}

function sessionOf(
  { world, transport, streams }: SessionRequest,
  serve: (client: RemoteCommandClient) => Promise<void>,
): StreamSessionOptions {
  return {
    protocols: { websocket: channelProtocols, spdy: spdyCommandProtocols },
    serve: async (stream, protocol) =>
      serve(
        transport === "spdy"
          ? await acceptSpdyClient(world, stream, streams)
          : createWebSocketClient(createWebSocket(stream), { protocol, streams }),
      ),
  };
}

/** Serves `volumeCommand`, which reports failures as a program would: on stderr, with exit code 1. */
export function volumeCommandSession(
  request: SessionRequest & RemoteCommand,
  archives: VolumeArchives,
  pod: Pod,
): StreamSessionOptions {
  const { world, streams, command } = request;
  const action = (["is-empty", "export", "import", "replace"] as const).find((each) => each === command?.[1]);
  if (action === undefined) throw new RequestError(400, "the action must be is-empty, export, import or replace");
  return sessionOf(request, async (client) => {
    const exit = async (stream: "stdout" | "stderr", line: string) => {
      ignoreInput(client);
      if (streams[stream]) await client.write(stream, new TextEncoder().encode(`${line}\n`));
      await client.finish(exitStatus(stream === "stdout" ? 0 : 1));
    };
    const [started] = await Promise.allSettled([
      action === "is-empty" ? archives.isEmpty(pod) : archives.start(pod, action),
    ]);
    if (started.status === "rejected") return exit("stderr", errorMessage(started.reason));
    if (typeof started.value === "boolean") return exit("stdout", String(started.value));
    return serveRemoteCommand(world, client, { process: started.value, streams, reportsExit: true, keepsInput: false });
  });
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
