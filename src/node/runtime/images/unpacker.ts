/** Runs `agent init unpack` and `agent init checksum`, a few at a time. */
import { resolve } from "node:path";
import pLimit, { type LimitFunction } from "p-limit";
import { type DiskReserve, errorMessage, FairSemaphore } from "#lib/base/index.ts";
import { reservesOn, runProgram, statFileSystem } from "#lib/base/io.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { RuntimeError } from "../types.ts";
import { type UnpackResult, unpackResultSchema } from "./unpack-result.ts";

export type UnpackSuccess = Extract<UnpackResult, { readonly type: "ok" }>;

export interface TarSource {
  /** Opens the tar stream, which may be compressed. Called only once a slot is available. */
  readonly open: () => Promise<ReadableStream<Uint8Array>>;
  /** Concurrency is limited per origin, so that a slow registry does not hold up other registries. */
  readonly origin: string;
  /** The namespace that the work is for, if any. A tenant chooses its origins, so namespaces share the processes. */
  readonly namespace: string | undefined;
  /** Whether to compute the directory's checksum. No other process may write to the directory concurrently. */
  readonly hasChecksum?: boolean;
  /** The most bytes to write. Unlimited by default. */
  readonly bytesMax?: number | undefined;
}

const parallelMax = { ofOrigin: 3, ofAll: 16 };
const checksumStallMs = 5 * 60_000;

export class Unpacker {
  readonly #command: readonly string[];
  readonly #diskReserves: () => readonly DiskReserve[];
  readonly #all = new FairSemaphore(parallelMax.ofAll);
  readonly #origins = new Map<string, { readonly turns: LimitFunction; users: number }>();

  constructor(agentCommand: readonly string[], diskReserves: () => readonly DiskReserve[]) {
    this.#command = agentCommand;
    this.#diskReserves = diskReserves;
  }

  /** Throws `ImagePullFailed`, or the source's error. */
  async unpack(
    { open, origin, namespace = "", hasChecksum, bytesMax }: TarSource,
    directory: string,
    signal: AbortSignal | undefined,
  ): Promise<UnpackSuccess> {
    const key = `${namespace} ${origin}`;
    const own = this.#origins.get(key) ?? { turns: pLimit(parallelMax.ofOrigin), users: 0 };
    this.#origins.set(key, own);
    own.users++;
    const work = async () => {
      signal?.throwIfAborted();
      const flags = hasChecksum ? ["--checksum"] : [];
      if (bytesMax !== undefined) flags.push(`--max-bytes=${bytesMax}`);
      // After its chroot, the process sees no other directory.
      const reserves = reservesOn(statFileSystem(directory), this.#diskReserves());
      flags.push(`--reserves=${JSON.stringify(reserves.map((each) => ({ ...each, directory: "/" })))}`);
      return this.#run(await open(), [resolve(directory), ...flags], signal);
    };
    try {
      return await own.turns(() => this.#all.run(namespace, work));
    } finally {
      if (--own.users === 0) this.#origins.delete(key);
    }
  }

  /** Returns undefined if the directory is missing or unreadable. Throws if the process was killed. */
  checksum(directory: string, signal: AbortSignal | undefined): Promise<string | undefined> {
    return this.#all.run("", async () => {
      const { exitCode, stdout } = await runProgram([...this.#command, "init", "checksum", resolve(directory)], {
        timeoutMs: Infinity,
        stallMs: checksumStallMs,
        signal,
        env: { PATH: process.env["PATH"] ?? "" },
        exitCodes: "any",
      }).catch((cause: unknown) => {
        signal?.throwIfAborted();
        throw new Error(`cannot verify ${directory}: ${errorMessage(cause)}`, { cause });
      });
      return exitCode === 0 ? stdout : undefined;
    });
  }

  async #run(
    source: ReadableStream<Uint8Array>,
    words: readonly string[],
    signal: AbortSignal | undefined,
  ): Promise<UnpackSuccess> {
    // The child only sees a truncated input, so keep the source's error to report the cause.
    let broken: { readonly error: unknown } | undefined;
    const reader = source.getReader();
    const input = new ReadableStream<Uint8Array>({
      async pull(controller) {
        const { value } = await reader.read().catch((error: unknown) => {
          broken = { error };
          return { value: undefined };
        });
        if (value === undefined) controller.close();
        else controller.enqueue(value);
      },
    });
    const child = Bun.spawn([...this.#command, "init", "unpack", ...words], {
      stdin: new Response(input),
      stdout: "pipe",
      stderr: "pipe",
      env: { PATH: process.env["PATH"] ?? "" },
      ...(signal ? { signal, killSignal: "SIGKILL" } : {}),
    });
    const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
    void reader.cancel().catch(() => undefined);
    signal?.throwIfAborted();
    if (broken) throw broken.error;
    const result = tryDecodeJson(unpackResultSchema, output) ?? {
      type: "error" as const,
      message: errors.trim() || "the unpacker was killed",
    };
    if (result.type === "ok") return result;
    throw new RuntimeError("ImagePullFailed", `failed to extract layer: ${result.message}`);
  }
}
