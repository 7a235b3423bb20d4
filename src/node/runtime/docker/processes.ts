/** Processes in Docker containers: exec, attach and logs. */
import type { Duplex } from "node:stream";
import type Docker from "dockerode";
import type { Clock } from "#lib/base/index.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import {
  type ByteStream,
  type ExecOptions,
  type LogOptions,
  type LogRecord,
  type ProcessSession,
  RuntimeError,
} from "../types.ts";
import { openStream } from "./daemon.ts";
import type { DockerRecord } from "./records.ts";
import { readLogRecords, hijackedSessionOf } from "./streams.ts";

const execPollMs = 5;
const execStartMsMax = 5_000;

export async function execInContainer(
  container: Docker.Container,
  { command, tty, stdin, user }: ExecOptions,
  clock: Clock,
): Promise<ProcessSession> {
  const options = { Cmd: [...command], AttachStdin: stdin, AttachStdout: true, AttachStderr: true, Tty: tty };
  const process = await container.exec({ ...options, User: user });
  const socket: Duplex = await process.start({ hijack: true, stdin: true, Tty: tty });
  // Start reading now, because a short-lived process may close its stream before `untilStarted` resolves.
  const bytes = byteStreamOf(socket);
  await untilStarted(process, bytes, clock);
  return hijackedSessionOf(bytes, {
    tty,
    exited: async (ended) => {
      await ended;
      return (await process.inspect()).ExitCode ?? 137;
    },
    resize: ({ columns, rows }) => process.resize({ w: columns, h: rows }),
    close() {
      // The daemon forgets an exec whose connection is closed, so kill the process before closing the connection.
      void killProcess(process).then(() => socket.destroy());
    },
  });
}

/**
 * Polls until the daemon knows the PID, after which the process can be resized and killed. The daemon responds before
 * the process runs, sends no start event, and reports a missing command as output.
 */
async function untilStarted(process: Docker.Exec, { readable }: ByteStream, clock: Clock): Promise<void> {
  const deadlineMs = clock.monotonicMs() + execStartMsMax;
  while (true) {
    const { Pid, Running, ExitCode } = await process.inspect();
    if (Pid > 0) return;
    // An exec is not running before its start either, but then it has no exit code.
    if (!Running && (ExitCode !== null || clock.monotonicMs() > deadlineMs)) {
      const text = (await new Response(readable).text()).replace(/^[\x00-\x08]*/, "").trim();
      throw new RuntimeError("StartFailed", text || `the command cannot be executed (${ExitCode})`);
    }
    await new Promise<void>((resolve) => void clock.after(execPollMs, resolve));
  }
}

/** Docker's API cannot kill an exec, so this signals its process directly. */
async function killProcess(exec: Docker.Exec): Promise<void> {
  try {
    const { Running, Pid } = await exec.inspect();
    if (Running && Pid > 0) process.kill(Pid, "SIGKILL");
  } catch {
    // The process is gone with its container.
  }
}

export async function attachToContainer(
  container: Docker.Container,
  { stdin, tty }: { readonly stdin: boolean; readonly tty: boolean },
): Promise<ProcessSession> {
  const options = { stream: true, stdin, stdout: true, stderr: true, hijack: true };
  const socket = (await container.attach(options)) as Duplex;
  return hijackedSessionOf(byteStreamOf(socket), {
    tty,
    exited: async (ended) => {
      await ended;
      const { StatusCode } = (await container.wait({ condition: "not-running" })) as { StatusCode: number };
      return StatusCode;
    },
    resize: ({ columns, rows }) => container.resize({ w: columns, h: rows }),
    close: () => void socket.destroy(),
  });
}

export async function* readDockerLog(
  api: Docker,
  { id, tty }: DockerRecord,
  { follow, tailLines, sinceMs, signal }: LogOptions,
): AsyncGenerator<LogRecord> {
  const query = {
    follow,
    stdout: true,
    stderr: true,
    timestamps: true,
    ...(tailLines === undefined ? {} : { tail: tailLines }),
    ...(sinceMs === undefined ? {} : { since: String(sinceMs / 1000) }),
  };
  const stream = await openStream(api, `/containers/${id}/logs?`, query);
  const abort = () => stream.destroy();
  signal?.addEventListener("abort", abort, { once: true });
  try {
    yield* readLogRecords(byteStreamOf(stream).readable, tty);
  } finally {
    signal?.removeEventListener("abort", abort);
    stream.destroy();
  }
}
