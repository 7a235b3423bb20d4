/**
 * Runs a subprocess to completion. Every run is bounded: by a timeout if it is short, or by a stall timeout if it is
 * long.
 */
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { parseProcessUsage } from "./process-usage.ts";
import type { Cancel } from "../world.ts";

export interface ProgramOptions {
  /** Kills the subprocess after this long. Defaults to 30 s. Pass `Infinity` together with `stallMs` or `signal`. */
  readonly timeoutMs?: number;
  /** Kills the subprocess once it has been idle for this long. See `watchProcessIdle`. */
  readonly stallMs?: number;
  /** Kills the subprocess when aborted. */
  readonly signal?: AbortSignal | undefined;
  readonly input?: string | undefined;
  /** The subprocess's whole environment. If set, nothing is inherited from this process. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Exit codes that count as success. Defaults to 0 only. */
  readonly exitCodes?: readonly number[] | "any";
  /** With `ignore`, the run does not wait for background processes that keep the program's streams open. */
  readonly stdout?: "ignore";
  /** Kills the subprocess if it prints more than this. Defaults to no limit. */
  readonly stdoutBytesMax?: number;
  /** With `inherit`, the program writes to the standard error of this process. */
  readonly stderr?: "inherit";
  /** Starts the program in a new session, so that terminal signals do not reach it. */
  readonly isDetached?: boolean;
}

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  /** The tail of standard error, trimmed. */
  readonly stderr: string;
}

/** The message names the program but not its arguments, which may hold secrets. */
export class ProgramError extends Error {
  override readonly name = "ProgramError";
  readonly stderr: string;

  constructor(program: string, { failure, stderr }: { readonly failure: string; readonly stderr: string }) {
    super(`${basename(program)} ${failure}${stderr && `: ${stderr}`}`);
    this.stderr = stderr;
  }
}

const timeoutMsDefault = 30_000;
const stderrLengthMax = 2_000;
/** How long to wait for standard error to close. A leftover background process may keep it open. */
const stderrGraceMs = 200;
/** How long to wait after SIGKILL. A process blocked on a dead disk or NFS server does not exit even then. */
const killGraceMs = 2_000;

/**
 * Runs `command` and returns its exit code and output.
 *
 * @throws ProgramError if the subprocess exits with a code outside `exitCodes`, is killed, times out or stalls
 * @throws the system error if the subprocess cannot be started
 */
export async function runProgram(command: readonly string[], options: ProgramOptions = {}): Promise<ProgramResult> {
  const { signal, input, env, exitCodes = [0], stdoutBytesMax = Infinity } = options;
  signal?.throwIfAborted();
  const child = Bun.spawn([...command], {
    stdin: input === undefined ? "ignore" : new Blob([input]),
    stdout: options.stdout ?? "pipe",
    stderr: options.stderr ?? "pipe",
    detached: options.isDetached ?? false,
    ...(env && { env }),
  });
  const stderr = new Tail(child.stderr);
  const finish = async (): Promise<string | { readonly failure: string }> => {
    if (child.stdout !== undefined) {
      const stdout = await readText(child.stdout, stdoutBytesMax);
      if (stdout === undefined) return { failure: `printed more than ${stdoutBytesMax} bytes` };
      await Promise.all([stderr.ended, child.exited]);
      return stdout;
    }
    if ((await child.exited) !== 0) await Promise.race([stderr.ended, Bun.sleep(stderrGraceMs)]);
    return "";
  };
  const errorOf = (failure: string) => new ProgramError(command[0]!, { failure, stderr: stderr.text });

  using limits = watchLimits(child.pid, options);
  const outcome = await Promise.race([finish(), limits.exceeded]);
  if (typeof outcome !== "string") {
    child.kill("SIGKILL");
    await Promise.race([child.exited, Bun.sleep(killGraceMs)]);
    throw errorOf(outcome.failure);
  }
  const { exitCode, signalCode } = child;
  if (exitCode === null) throw errorOf(`was killed by ${signalCode}`);
  if (exitCodes !== "any" && !exitCodes.includes(exitCode)) throw errorOf(`exited with code ${exitCode}`);
  return { exitCode, stdout: outcome, stderr: stderr.text };
}

/** Returns undefined if the stream has more than `bytesMax` bytes. */
async function readText(stream: ReadableStream<Uint8Array>, bytesMax: number): Promise<string | undefined> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

function watchLimits(pid: number, { timeoutMs = timeoutMsDefault, stallMs, signal }: ProgramOptions) {
  const { promise: exceeded, resolve } = Promise.withResolvers<{ readonly failure: string }>();
  const stack = new DisposableStack();
  if (timeoutMs !== Infinity) {
    const timer = setTimeout(() => resolve({ failure: `timed out after ${timeoutMs / 1000} s` }), timeoutMs);
    stack.defer(() => clearTimeout(timer));
  }
  if (stallMs !== undefined) {
    const onIdle = (idleMs: number): void => {
      if (idleMs >= stallMs) resolve({ failure: `made no progress for ${stallMs / 1000} s` });
    };
    stack.defer(watchProcessIdle(pid, onIdle, Math.min(stallMs, idlenessPeriodMs)));
  }
  const onAbort = () => resolve({ failure: "was canceled with SIGKILL" });
  signal?.addEventListener("abort", onAbort);
  stack.defer(() => signal?.removeEventListener("abort", onAbort));
  return { exceeded, [Symbol.dispose]: () => stack.dispose() };
}

/** Reads a stream to its end, and keeps the last characters. */
class Tail {
  readonly ended: Promise<void>;
  #text = "";

  constructor(stream: ReadableStream<Uint8Array> | undefined) {
    this.ended = stream ? this.#read(stream) : Promise.resolve();
  }

  get text(): string {
    return this.#text.trim();
  }

  async #read(stream: ReadableStream<Uint8Array>): Promise<void> {
    const decoder = new TextDecoder();
    for await (const chunk of stream) {
      this.#text = (this.#text + decoder.decode(chunk, { stream: true })).slice(-stderrLengthMax);
    }
  }
}

const idlenessPeriodMs = 10_000;
/** Idle thresholds per period. A process that only prints progress messages stays below them. */
const idle = { cpuSeconds: 0.05, bytes: 16 * 1024 };

/**
 * Calls `onIdle` with the total idle time after each period in which the process used almost no CPU and did almost no
 * I/O. Child processes are not counted. Never calls `onIdle` without Linux's counters.
 */
export function watchProcessIdle(pid: number, onIdle: (idleMs: number) => void, periodMs = idlenessPeriodMs): Cancel {
  let before = { cpuSeconds: 0, bytes: 0 };
  let idleMs = 0;
  const timer = setInterval(() => {
    const now = activityOf(pid);
    if (now === undefined) return;
    const isIdle = now.cpuSeconds - before.cpuSeconds < idle.cpuSeconds && now.bytes - before.bytes < idle.bytes;
    before = now;
    idleMs = isIdle ? idleMs + periodMs : 0;
    if (isIdle) onIdle(idleMs);
  }, periodMs);
  return () => clearInterval(timer);
}

/**
 * Returns a process's total CPU time and I/O bytes, or undefined if it has exited or the kernel has no I/O accounting.
 */
function activityOf(pid: number): typeof idle | undefined {
  try {
    const counts = readFileSync(`/proc/${pid}/io`, "utf8").matchAll(/^[rw]char: (\d+)$/gm);
    const { cpuSeconds } = parseProcessUsage(readFileSync(`/proc/${pid}/stat`, "utf8"), 0);
    return { cpuSeconds, bytes: counts.reduce((sum, [, count]) => sum + Number(count), 0) };
  } catch {
    return undefined;
  }
}
