/** Runs LargeTasks on a thread that lives while it is needed: idle servers save its memory. */
import { readFileSync } from "node:fs";
import { ApiError, serviceUnavailable } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { parseProcessUsage } from "#lib/base/index.ts";
import { startThread } from "#lib/base/io.ts";
import { type Helper, UnknownResource } from "./large-objects.ts";
import type { LargeTasks } from "./tasks.ts";
import type { FieldTracking } from "../registry/field-owners.ts";

export interface HelperSetup {
  readonly fieldTracking: FieldTracking;
}

export interface HelperCall {
  readonly id: number;
  readonly name: keyof LargeTasks;
  readonly task: unknown;
}

/** The first message of the thread. */
export interface HelperStarted {
  /** Its folder below `/proc`. */
  readonly procPath: string;
}

export type HelperReply = { readonly id: number } & (
  | { readonly result: unknown }
  | { readonly status: Status }
  | { readonly isUnknownResource: true }
  | { readonly error: string; readonly stack: string | undefined }
);

export interface HelperOptions extends HelperSetup {
  /** The thread ends after this time without a task. */
  readonly idleMs?: number;
  /**
   * A task that takes more processor time is given up, together with the thread. Time on the clock does not count: the
   * thread has a low priority, and may wait long on a busy machine.
   */
  readonly taskMsMax?: number;
}

interface Caller extends PromiseWithResolvers<unknown> {
  readonly call: HelperCall;
}

export function createHelper(options: HelperOptions): Helper {
  return new HelperThread(options);
}

class HelperThread implements Helper {
  readonly #options: Required<HelperOptions>;
  /** In the order of their calls. The thread works on the first. */
  readonly #waiting = new Map<number, Caller>();
  #worker: Worker | undefined;
  #procPath: string | undefined;
  #timer: Timer | undefined;
  #lastId = 0;

  constructor(options: HelperOptions) {
    this.#options = { idleMs: 60_000, taskMsMax: 20_000, ...options };
  }

  run<Name extends keyof LargeTasks>(name: Name, task: unknown): Promise<Awaited<ReturnType<LargeTasks[Name]>>> {
    const call: HelperCall = { id: ++this.#lastId, name, task };
    const caller = { ...Promise.withResolvers<unknown>(), call };
    this.#waiting.set(call.id, caller);
    this.#worker ??= this.#start();
    this.#worker.postMessage(call);
    if (this.#waiting.size === 1) this.#watchTime();
    return caller.promise as ReturnType<typeof this.run<Name>>;
  }

  close(): void {
    this.#end(serviceUnavailable("the server is shutting down"));
  }

  #start(): Worker {
    const worker = startThread("src/apiserver/large/helper-worker.ts");
    const isCurrent = () => this.#worker === worker;
    worker.addEventListener("message", ({ data }: MessageEvent<HelperStarted | HelperReply>) => {
      if (!isCurrent()) return;
      if ("procPath" in data) this.#procPath = data.procPath;
      else this.#settle(data);
    });
    worker.addEventListener("error", (event) => {
      event.preventDefault();
      if (isCurrent()) this.#end(new Error(`the thread for large objects failed: ${event.message}`));
    });
    worker.addEventListener("close", () => {
      if (isCurrent()) this.#end(new Error("the thread for large objects ended"));
    });
    const { fieldTracking } = this.#options;
    worker.postMessage({ fieldTracking } satisfies HelperSetup);
    return worker;
  }

  #settle(reply: HelperReply): void {
    const caller = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    this.#watchTime();
    if ("result" in reply) caller?.resolve(reply.result);
    else caller?.reject(errorOf(reply));
  }

  /** For the first task that waits, or for the idle thread. */
  #watchTime(): void {
    clearTimeout(this.#timer);
    const { idleMs, taskMsMax } = this.#options;
    if (this.#waiting.size === 0) this.#timer = setTimeout(() => this.#end(), idleMs).unref();
    else this.#giveUpAt(this.#processorMs() + taskMsMax);
  }

  #giveUpAt(processorMs: number): void {
    const leftMs = processorMs - this.#processorMs();
    if (leftMs <= 0) this.#giveUp();
    else this.#timer = setTimeout(() => this.#giveUpAt(processorMs), leftMs).unref();
  }

  /** What the thread has used since its start. */
  #processorMs(): number {
    if (this.#procPath === undefined) return 0;
    try {
      return parseProcessUsage(readFileSync(`${this.#procPath}/stat`, "latin1"), 0).cpuSeconds * 1000;
    } catch {
      // The thread has just ended; its event "close" follows.
      return 0;
    }
  }

  /** Refuses the first task, and starts again with the others. */
  #giveUp(): void {
    const [first, ...others] = this.#waiting.values();
    this.#stop();
    this.#waiting.clear();
    first?.reject(serviceUnavailable("the object is too large or too complex: its check was given up"));
    for (const caller of others) this.#waiting.set(caller.call.id, caller);
    if (others.length === 0) return;
    this.#worker = this.#start();
    for (const { call } of others) this.#worker.postMessage(call);
    this.#watchTime();
  }

  #end(why?: Error): void {
    this.#stop();
    const callers = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { reject } of callers) reject(why);
  }

  #stop(): void {
    clearTimeout(this.#timer);
    const worker = this.#worker;
    this.#worker = undefined;
    this.#procPath = undefined;
    worker?.terminate();
  }
}

function errorOf(reply: Exclude<HelperReply, { readonly result: unknown }>): Error {
  if ("status" in reply) return new ApiError(reply.status);
  if ("isUnknownResource" in reply) return new UnknownResource();
  return Object.assign(new Error(reply.error), reply.stack === undefined ? {} : { stack: reply.stack });
}
