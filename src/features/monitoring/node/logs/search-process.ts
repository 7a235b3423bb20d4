/**
 * Runs each search in a child process. A regular expression cannot be interrupted, and the kubelet's event loop must stay
 * free for probes and pod starts.
 */
import { raceTimeout, sleep, streamFromChunks, type World } from "#lib/base/index.ts";
import { endOfNodeLogs, logLimits } from "../../api/index.ts";
import type { SearchRequest } from "./search.ts";

/** Whatever it adds to `stack` is disposed when the search ends. */
type Prepare = (stack: AsyncDisposableStack, signal: AbortSignal) => Promise<SearchRequest>;

const searchesMax = { perNode: 4, perNamespace: 2 };
const queue = { pollMs: 100, waitMsMax: 15_000 };
const heartbeatMs = 2000;
/** A healthy search writes something every second. */
const silenceMsMax = 15_000;
const heartbeat = Buffer.from("\n");

export class SearchProcesses implements Disposable {
  readonly #world: World;
  readonly #command: readonly string[];
  /** The namespace UID of each running search. */
  readonly #running = new Map<AbortController, string>();

  constructor(world: World, command: readonly string[]) {
    this.#world = world;
    this.#command = command;
  }

  /** Returns the response for `nodeLogsRoute`. */
  run(namespaceUid: string, signal: AbortSignal, prepare: Prepare): ReadableStream<Uint8Array> {
    const aborter = new AbortController();
    const aborted = AbortSignal.any([signal, aborter.signal]);
    const output = this.#search(namespaceUid, { aborter, aborted }, prepare);
    // A client that has stopped reading would otherwise keep its slot and the open files.
    aborted.addEventListener("abort", () => void output.return());
    return streamFromChunks(this.#withHeartbeats(output, aborter));
  }

  [Symbol.dispose](): void {
    for (const aborter of this.#running.keys()) aborter.abort();
  }

  async *#withHeartbeats(
    output: AsyncIterator<Uint8Array, void>,
    aborter: AbortController,
  ): AsyncGenerator<Uint8Array> {
    try {
      yield heartbeat;
      for (let result = output.next(); ;) {
        const next = await raceTimeout(this.#world.clock, heartbeatMs, { result, late: undefined });
        if (next?.done) return;
        yield next?.value ?? heartbeat;
        if (next) result = output.next();
      }
    } finally {
      aborter.abort();
    }
  }

  /** Yields whole lines, and never throws. */
  async *#search(
    namespaceUid: string,
    { aborter, aborted }: { aborter: AbortController; aborted: AbortSignal },
    prepare: Prepare,
  ): AsyncGenerator<Uint8Array, void> {
    const { clock, log } = this.#world;
    try {
      for (let waitedMs = 0; this.#isBusyFor(namespaceUid); waitedMs += queue.pollMs) {
        if (waitedMs >= queue.waitMsMax || aborted.aborted)
          return yield failure("it is busy with other searches; try again");
        await sleep(clock, queue.pollMs);
      }
      await using stack = new AsyncDisposableStack();
      this.#running.set(aborter, namespaceUid);
      stack.defer(() => void this.#running.delete(aborter));
      stack.defer(clock.after(logLimits.queryMsMax, () => aborter.abort()));
      yield* this.#spawn(await prepare(stack, aborted), aborted);
    } catch (error) {
      if (!aborted.aborted) log.warn("failed to search logs", { error });
      yield failure("the search failed; the node's log has the reason");
    }
  }

  async *#spawn(request: SearchRequest, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const stdin = Buffer.from(JSON.stringify(request));
    // Disposal waits for the exit. The child must not outlive the descriptors, whose numbers other logs will reuse.
    await using child = Bun.spawn([...this.#command], {
      stdin,
      stdout: "pipe",
      stderr: "inherit",
      signal,
      killSignal: "SIGKILL",
    });
    const reader = child.stdout.getReader();
    try {
      for (let rest = Buffer.alloc(0); ;) {
        const next = await raceTimeout(this.#world.clock, silenceMsMax, { result: reader.read(), late: undefined });
        if (next === undefined) return yield failure("the search made no progress; simplify the pattern");
        if (next.done) return;
        const bytes = Buffer.concat([rest, next.value]);
        const end = bytes.lastIndexOf(0x0a) + 1;
        rest = bytes.subarray(end);
        if (end > 0) yield bytes.subarray(0, end);
      }
    } finally {
      child.kill("SIGKILL");
      await reader.cancel();
    }
  }

  #isBusyFor(namespaceUid: string): boolean {
    const own = [...this.#running.values()].filter((each) => each === namespaceUid);
    return this.#running.size >= searchesMax.perNode || own.length >= searchesMax.perNamespace;
  }
}

const failure = (reason: string): Uint8Array =>
  Buffer.from(`${JSON.stringify({ type: "unavailable", reason })}\n${endOfNodeLogs}\n`);
