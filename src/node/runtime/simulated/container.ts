/** One simulated container: its status, its log, and the timers of its exit. */
import type { Cancel, Clock } from "#lib/base/index.ts";
import type { ContainerConfig, ContainerStatus, LogOptions, LogRecord } from "../types.ts";
import type { ContainerScript, ProcessEvents } from "./scripts.ts";

interface Exit {
  readonly code: number;
  readonly signal?: number;
  readonly reason?: string;
}

export const sigkillExit: Exit = { code: 137, signal: 9 };

/**
 * The maximum size of a log, beyond which the oldest records are dropped. Each record adds `recordBytes` of overhead.
 */
const logBytesMax = 1024 * 1024;
const recordBytes = 100;

export class SimulatedContainer {
  /** The configuration, including the latest resource update. */
  config: ContainerConfig;
  readonly script: ContainerScript;
  status: ContainerStatus;
  /** Records by sequence number, which also counts dropped records. */
  readonly #records = new Map<number, LogRecord>();
  #recordCount = 0;
  #logBytes = 0;
  #events: ProcessEvents | undefined;
  readonly #clock: Clock;
  readonly #onChange: () => void;
  /** Called after each log record and on exit. */
  readonly #watchers = new Set<() => void>();
  #cancelExit: Cancel = () => undefined;
  /** The time at which the pending stop terminates the process. A later stop may bring it forward. */
  #endAtMs = Number.POSITIVE_INFINITY;
  #cancelEnd: Cancel = () => undefined;

  constructor(of: {
    readonly id: string;
    readonly sandboxId: string;
    readonly imageId: string;
    readonly config: ContainerConfig;
    readonly script: ContainerScript;
    readonly clock: Clock;
    readonly onChange: () => void;
  }) {
    const { config } = of;
    const { runAsUser: uid = 0, runAsGroup: gid = 0, supplementalGroups } = config.security;
    this.config = config;
    this.script = of.script;
    this.#clock = of.clock;
    this.#onChange = of.onChange;
    this.status = {
      id: of.id,
      sandboxId: of.sandboxId,
      name: config.name,
      attempt: config.attempt,
      state: "created",
      createdAtMs: of.clock.now(),
      startedAtMs: 0,
      finishedAtMs: 0,
      exitCode: 0,
      signal: 0,
      reason: "",
      message: "",
      image: config.image,
      imageId: of.imageId,
      user: { uid, gid, groups: [...new Set([gid, ...supplementalGroups])] },
      labels: config.labels,
      annotations: config.annotations,
    };
  }

  get isRunning(): boolean {
    return this.status.state === "running";
  }

  start(address: string | undefined): void {
    this.status = { ...this.status, state: "running", startedAtMs: this.#clock.now() };
    const { output = [], exitAfterMs, exitCode = 0, exitReason } = this.script;
    for (const line of output) this.log(line, "stdout");
    if (exitAfterMs !== undefined) {
      this.#cancelExit = this.#clock.after(exitAfterMs, () => this.exit({ code: exitCode, reason: exitReason }));
    }
    this.#events = this.script.run?.({
      id: this.status.id,
      address,
      log: (line, stream) => this.log(line, stream),
      exit: (code, reason) => this.exit({ code, reason }),
    });
    this.#onChange();
  }

  failToStart(message: string): void {
    const nowMs = this.#clock.now();
    const exit = { state: "exited", reason: "StartError", exitCode: 128 } as const;
    this.status = { ...this.status, ...exit, message, startedAtMs: nowMs, finishedAtMs: nowMs };
    this.#onChange();
  }

  /** Does nothing unless the container runs. */
  exit({ code, signal = 0, reason = code === 0 ? "Completed" : "Error" }: Exit): void {
    if (!this.isRunning) return;
    this.#cancelExit();
    this.#cancelEnd();
    const finishedAtMs = this.#clock.now();
    this.status = { ...this.status, state: "exited", finishedAtMs, exitCode: code, signal, reason };
    this.#events?.onExit();
    this.#wakeWatchers();
    this.#onChange();
  }

  /** Sends SIGTERM, then SIGKILL after the grace period, and waits for the process to exit. */
  async stop(graceMs: number): Promise<void> {
    const isFirst = this.#endAtMs === Infinity;
    const { stopDelayMs = this.#events ? Infinity : 0, stopExitCode = 143 } = this.script;
    const nowMs = this.#clock.now();
    const endAtMs = nowMs + Math.min(stopDelayMs, graceMs);
    if (endAtMs < this.#endAtMs) {
      this.#endAtMs = endAtMs;
      this.#cancelEnd();
      const end = () => this.exit(stopDelayMs < graceMs ? { code: stopExitCode } : sigkillExit);
      if (endAtMs <= nowMs) end();
      else this.#cancelEnd = this.#clock.after(endAtMs - nowMs, end);
    }
    if (isFirst && this.isRunning) this.#events?.onTerminate();
    await this.exited();
  }

  exited(): Promise<void> {
    return new Promise((resolve) => {
      const unwatch = this.watch(() => {
        if (this.isRunning) return;
        unwatch();
        resolve();
      });
      if (!this.isRunning) {
        unwatch();
        resolve();
      }
    });
  }

  log(line: string, stream: "stdout" | "stderr"): void {
    const time = new Date(this.#clock.now()).toISOString().replace("Z", "000000Z");
    const content = new TextEncoder().encode(line);
    this.#records.set(this.#recordCount++, { time, stream, content, partial: false });
    this.#logBytes += content.length + recordBytes;
    while (this.#logBytes > logBytesMax && this.#records.size > 1) {
      const oldest = this.#recordCount - this.#records.size;
      this.#logBytes -= this.#records.get(oldest)!.content.length + recordBytes;
      this.#records.delete(oldest);
    }
    this.#wakeWatchers();
  }

  /** Returns a function that yields the records not yet yielded, starting with the last `tailLines`. */
  logCursor(tailLines = Infinity): () => Generator<LogRecord> {
    let index = this.#recordCount - tailLines;
    const next = (): LogRecord | undefined => {
      index = Math.max(index, this.#recordCount - this.#records.size);
      return index < this.#recordCount ? this.#records.get(index++) : undefined;
    };
    return function* () {
      for (let record = next(); record; record = next()) yield record;
    };
  }

  async *readLog({ follow, tailLines, sinceMs, signal }: LogOptions): AsyncGenerator<LogRecord> {
    const unread = this.logCursor(tailLines);
    while (!signal?.aborted) {
      for (const record of unread()) {
        if (sinceMs === undefined || Date.parse(record.time.slice(0, 23) + "Z") >= sinceMs) yield record;
      }
      if (!follow || !this.isRunning) return;
      await new Promise<void>((resolve) => {
        const wake = () => {
          unwatch();
          signal?.removeEventListener("abort", wake);
          resolve();
        };
        const unwatch = this.watch(wake);
        signal?.addEventListener("abort", wake);
      });
    }
  }

  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  #wakeWatchers(): void {
    for (const wake of [...this.#watchers]) wake();
  }
}
