/**
 * Runs OffloadTasks on a worker thread that exists only while needed, to save memory on an idle server.
 *
 * ```
 *           a task                  the last result
 * stopped ──────────► busy ◄──────────────────────────► idle ──────────► stopped
 *                       │            a task                    idleMs
 *                       └─► busy on a new thread, without the task that exceeded `taskMsMax`
 * ```
 *
 * `close` or a thread failure moves from any state to `stopped` and rejects all tasks.
 */
import { readFileSync } from "node:fs";
import { ApiError, serviceUnavailable } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { parseProcessUsage } from "#lib/base/index.ts";
import { openThread, type Thread } from "#lib/rpc/io.ts";
import { type TaskRunner, UnknownResourceError } from "./offloader.ts";
import type { OffloadTasks } from "./tasks.ts";
import type { FieldTracking } from "../registry/field-owners.ts";

export interface WorkerFunctions {
  /** The first call. Returns the thread's directory under `/proc`. */
  setUp(fieldTracking: FieldTracking): string;
  run(name: keyof OffloadTasks, task: unknown): Promise<OffloadResult>;
}

/**
 * Errors that the caller must distinguish are returned as results, because the channel does not preserve error classes.
 */
export type OffloadResult =
  | { readonly type: "done"; readonly result: unknown }
  | { readonly type: "refused"; readonly status: Status }
  | { readonly type: "unknownResource" };

export interface WorkerThreadOptions {
  readonly fieldTracking: FieldTracking;
  /** Idle time after which the thread exits. */
  readonly idleMs?: number;
  /**
   * Maximum CPU time per task. Beyond it, the task is aborted and the thread terminated. Wall-clock time does not
   * count, because the thread has low priority and may wait a long time on a busy machine.
   */
  readonly taskMsMax?: number;
}

interface PendingTask extends PromiseWithResolvers<unknown> {
  readonly name: keyof OffloadTasks;
  readonly task: unknown;
}

interface RunningThread extends Thread<WorkerFunctions> {
  /** Undefined until the thread has loaded its code. */
  procPath?: string;
}

type State =
  | { readonly type: "stopped" }
  | { readonly type: "idle"; readonly thread: RunningThread }
  /** `pending` is in call order and never empty. The thread is working on its first task. */
  | { readonly type: "busy"; readonly thread: RunningThread; readonly pending: Set<PendingTask> };

export function createWorkerThread(options: WorkerThreadOptions): TaskRunner {
  return new WorkerThread(options);
}

class WorkerThread implements TaskRunner {
  readonly #options: Required<WorkerThreadOptions>;
  #state: State = { type: "stopped" };
  /** Limits the idle time, or the run time of the first task. */
  #timer: Timer | undefined;

  constructor(options: WorkerThreadOptions) {
    this.#options = { idleMs: 60_000, taskMsMax: 20_000, ...options };
  }

  run<Name extends keyof OffloadTasks>(name: Name, task: unknown): Promise<Awaited<ReturnType<OffloadTasks[Name]>>> {
    const pending: PendingTask = { ...Promise.withResolvers<unknown>(), name, task };
    this.#submit(pending);
    return pending.promise as ReturnType<typeof this.run<Name>>;
  }

  close(): void {
    this.#fail(serviceUnavailable("the server is shutting down"));
  }

  #submit(task: PendingTask): void {
    const state = this.#state;
    const thread = state.type === "stopped" ? this.#start() : state.thread;
    if (state.type === "busy") state.pending.add(task);
    else this.#enter({ type: "busy", thread, pending: new Set([task]) });
    thread
      .call("run", task.name, task.task)
      .then(resultOf)
      .then(
        (result) => this.#finish(thread, task) && task.resolve(result),
        (error: unknown) => this.#finish(thread, task) && task.reject(error),
      );
  }

  #start(): RunningThread {
    const thread: RunningThread = openThread<WorkerFunctions>({
      entry: "src/apiserver/offload/worker.ts",
      name: "the thread for large objects",
      onExit: (error) => this.#fail(error),
    });
    thread.call("setUp", this.#options.fieldTracking).then(
      (procPath) => {
        thread.procPath = procPath;
      },
      (error: Error) => {
        if (this.#state.type !== "stopped" && this.#state.thread === thread) this.#fail(error);
      },
    );
    return thread;
  }

  /** Returns false if `thread` was stopped, in which case the task was rejected or resubmitted to a new thread. */
  #finish(thread: RunningThread, task: PendingTask): boolean {
    const state = this.#state;
    if (state.type !== "busy" || state.thread !== thread) return false;
    state.pending.delete(task);
    this.#enter(state.pending.size === 0 ? { type: "idle", thread } : state);
    return true;
  }

  /** Enters `state` and restarts the timeout. */
  #enter(state: State): void {
    clearTimeout(this.#timer);
    this.#state = state;
    const { idleMs, taskMsMax } = this.#options;
    if (state.type === "idle") this.#timer = setTimeout(() => this.#stop(), idleMs).unref();
    if (state.type === "busy") this.#giveUpAt(state.thread, cpuMsOf(state.thread) + taskMsMax);
  }

  #giveUpAt(thread: RunningThread, cpuMs: number): void {
    const leftMs = cpuMs - cpuMsOf(thread);
    if (leftMs > 0) {
      this.#timer = setTimeout(() => this.#giveUpAt(thread, cpuMs), leftMs).unref();
      return;
    }
    const [first, ...others] = this.#stop();
    first?.reject(serviceUnavailable("the object is too large or too complex: processing it took too long"));
    for (const task of others) this.#submit(task);
  }

  #fail(error: Error): void {
    for (const task of this.#stop()) task.reject(error);
  }

  /** Returns the unfinished tasks. */
  #stop(): readonly PendingTask[] {
    const state = this.#state;
    this.#enter({ type: "stopped" });
    if (state.type !== "stopped") state.thread.terminate(new Error("the thread for large objects was stopped"));
    return state.type === "busy" ? [...state.pending] : [];
  }
}

function resultOf(outcome: OffloadResult): unknown {
  if (outcome.type === "done") return outcome.result;
  throw outcome.type === "refused" ? new ApiError(outcome.status) : new UnknownResourceError();
}

/** Returns the CPU time that the thread has used since it started. */
function cpuMsOf({ procPath }: RunningThread): number {
  if (procPath === undefined) return 0;
  try {
    return parseProcessUsage(readFileSync(`${procPath}/stat`, "latin1"), 0).cpuSeconds * 1000;
  } catch {
    // The thread just exited, and `onExit` will follow.
    return 0;
  }
}
