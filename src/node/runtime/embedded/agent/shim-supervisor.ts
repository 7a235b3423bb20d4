/** Starts the node's shim on demand, and replaces it if it hangs or is outdated. */
import { closeSync, openSync, readFileSync, readlinkSync, statSync } from "node:fs";
import {
  findHostProgram,
  hostSearchPath,
  identifyProcess,
  irreversibleRestrictions,
  isProcessAlive,
  type ProcessIdentity,
  signalProcess,
} from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import { readJsonFile } from "#lib/base/io.ts";
import { type ControlRequest, shimStopSignal } from "../protocol.ts";
import { controlSocketPath, type RuntimePaths, shimLogPath, shimRecordPath } from "../records.ts";
import { type ShimConnection, connectShim } from "../connection.ts";
import { writeJson } from "../files.ts";
import { sendShimRequest, ShimDisconnectedError } from "./shim-client.ts";
import { inShimScope, needsShimScope } from "./shim-scope.ts";

interface ShimRecord extends ProcessIdentity {
  /** See `originOf`. */
  readonly origin: string;
  /** Set if systemd failed to create a scope, so that the shim shares the agent's cgroup. */
  readonly lacksScope?: boolean;
}

const pollMs = 5;
/** The approximate number of polls after which a shim that is still starting or retiring is killed. */
const pollsMax = 30_000 / pollMs;
/** The maximum number of shims to which one request is sent. */
const attemptsMax = 5;
const scopeAttemptsMax = 3;
const missedChecksMax = 3;

export class ShimSupervisor {
  readonly #paths: RuntimePaths;
  readonly #agentCommand: readonly string[];
  #missedChecks = 0;

  constructor(paths: RuntimePaths, agentCommand: readonly string[]) {
    this.#paths = paths;
    this.#agentCommand = agentCommand;
  }

  /** Sends a control request. Throws `RuntimeError` if the shim rejects it, and `Error` if no shim can be started. */
  async call(request: ControlRequest): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      // Pods without a scope are better than no pods.
      const connection = await this.#connect({ triesScope: attempt < scopeAttemptsMax });
      if (!connection) continue;
      try {
        await sendShimRequest(connection, request);
        return connection.end();
      } catch (error) {
        if (!(error instanceof ShimDisconnectedError)) throw error;
      }
    }
    throw new Error(`the shim keeps exiting; see ${shimLogPath(this.#paths)}`);
  }

  /** Returns why pods would not survive the loss of the agent's cgroup, if systemd should have prevented that. */
  scopeProblem(): string | undefined {
    if (!this.#liveShim()?.lacksScope) return undefined;
    return `systemd-run failed to create a scope for the shim; see ${shimLogPath(this.#paths)}`;
  }

  /** Stops a shim that differs from one that this agent would start. The next request starts a new one. */
  async retireForeign(): Promise<void> {
    const record = readJsonFile<ShimRecord>(shimRecordPath(this.#paths));
    const isCurrent =
      record?.origin === originOf(this.#agentCommand) && !record.lacksScope && !usesDeletedLibrary(record);
    if (!isCurrent) await stopShim(this.#paths);
  }

  /**
   * Pings the shim, and must be called every few seconds. After several missed pings, kills the shim and returns true.
   */
  check(): boolean {
    const record = this.#liveShim();
    if (record === undefined) {
      this.#missedChecks = 0;
      return false;
    }
    if (++this.#missedChecks > missedChecksMax) {
      signalProcess(record);
      this.#missedChecks = 0;
      return true;
    }
    connectShim(controlSocketPath(this.#paths))
      .then((connection) => sendShimRequest(connection, { type: "ping" }))
      .then(
        () => (this.#missedChecks = 0),
        () => undefined,
      );
    return false;
  }

  /** Returns undefined if the shim exits before it starts listening. */
  async #connect({ triesScope }: { readonly triesScope: boolean }): Promise<ShimConnection | undefined> {
    // The shim that has dropped the previous attempt may still be exiting, which must not use up this one.
    const connection = await this.#connectTo(this.#liveShim());
    if (connection) return connection;
    const needsScope = await needsShimScope();
    // Another request may have started a shim in the meantime.
    return this.#connectTo(this.#liveShim() ?? this.#spawn({ needsScope, triesScope }));
  }

  async #connectTo(shim: ProcessIdentity | undefined): Promise<ShimConnection | undefined> {
    for (let polls = 0; isProcessAlive(shim); polls++) {
      const connection = await connectShim(controlSocketPath(this.#paths)).catch(() => undefined);
      if (connection) return connection;
      if (polls >= pollsMax) signalProcess(shim);
      await Bun.sleep(pollMs);
    }
    return undefined;
  }

  #liveShim(): ShimRecord | undefined {
    const record = readJsonFile<ShimRecord>(shimRecordPath(this.#paths));
    return isProcessAlive(record) ? record : undefined;
  }

  #spawn({
    needsScope,
    triesScope,
  }: Readonly<Record<"needsScope" | "triesScope", boolean>>): ProcessIdentity | undefined {
    const { directory, runDirectory } = this.#paths;
    const command = [...this.#agentCommand, "shim", directory, runDirectory];
    const hasScope = needsScope && triesScope && findHostProgram("systemd-run") !== undefined;
    const log = openSync(shimLogPath(this.#paths), "a", 0o600);
    try {
      const child = Bun.spawn(hasScope ? [...inShimScope(crypto.randomUUID().slice(0, 8), command)] : command, {
        stdin: "pipe",
        stdout: "ignore",
        stderr: log,
        // Do not pass on the agent's environment, which may contain secrets.
        env: shimEnvironment(),
        detached: true,
      });
      child.unref();
      try {
        const identity = identifyProcess(child.pid);
        if (identity === undefined) return undefined;
        writeJson(shimRecordPath(this.#paths), {
          ...identity,
          origin: originOf(this.#agentCommand),
          lacksScope: needsScope && !hasScope,
        });
        // The write fails if the process has exited since, which the caller notices.
        void Promise.try(() => child.stdin.write("on record")).catch(() => undefined);
        return identity;
      } finally {
        void Promise.try(() => child.stdin.end()).catch(() => undefined);
      }
    } finally {
      closeSync(log);
    }
  }
}

/** Stops the shim and waits for it to exit. Containers keep running. */
export async function stopShim(paths: RuntimePaths): Promise<void> {
  const record = readJsonFile<ShimRecord>(shimRecordPath(paths));
  signalProcess(record, signals[shimStopSignal]);
  for (let polls = 0; isProcessAlive(record); polls++) {
    if (polls >= pollsMax) signalProcess(record);
    await Bun.sleep(pollMs);
  }
}

/**
 * Returns a fingerprint of what a shim inherits from the agent: the binary, the process restrictions, and the
 * namespaces that give the shim the agent's mounts and the host network.
 */
function originOf([executable = ""]: readonly string[]): string {
  const { dev, ino, mtimeMs } = statSync(executable);
  const namespaces = ["mnt", "net", "uts", "ipc"].map((kind) => readlinkSync(`/proc/thread-self/ns/${kind}`));
  return [dev, ino, mtimeMs, ...namespaces, ...irreversibleRestrictions()].join(" ");
}

/** A package upgrade replaces libraries, and expects a restart of the service to stop using the old ones. */
function usesDeletedLibrary({ pid }: ProcessIdentity): boolean {
  try {
    return /\.so[.\d]* \(deleted\)$/m.test(readFileSync(`/proc/${pid}/maps`, "latin1"));
  } catch {
    // The process has exited.
    return false;
  }
}

function shimEnvironment(): Record<string, string> {
  const names = ["HOME", "BUN_RUNTIME_TRANSPILER_CACHE_PATH"];
  const kept = Object.fromEntries(names.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : [])));
  return { ...kept, PATH: hostSearchPath() };
}
