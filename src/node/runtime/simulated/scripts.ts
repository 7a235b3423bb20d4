/** What a simulated runtime is told to do. Without a script, containers start at once and run until they are stopped. */
import type { World } from "#lib/base/index.ts";
import type { ContainerConfig, SandboxConfig } from "../types.ts";

export interface SimulatedRuntimeOptions {
  readonly world: World;
  /** `script` is called once for each container when it is created. */
  readonly script?: (container: ContainerConfig, sandbox: SandboxConfig) => ContainerScript;
  /** `sandboxScript` is called once for each sandbox. */
  readonly sandboxScript?: (sandbox: SandboxConfig) => { readonly delayMs?: number; readonly error?: string };
  /** `registry` decides what `pull` finds. By default, every reference exists. */
  readonly registry?: (reference: string, auth: string | undefined) => PullScript;
  /** These images are present from the start. */
  readonly images?: readonly string[];
  /** `addressPrefix` has the first two numbers of pod addresses; the last two count up. The default is `10.42`. */
  readonly addressPrefix?: string;
  /** Returns the node's range of pod addresses, which then replaces `addressPrefix`. Free addresses are used again. */
  readonly podCidr?: () => string | undefined;
}

/** A script controls its running container with these methods. */
export interface ScriptedProcess {
  readonly id: string;
  /** A pod in the network of its node has no address. */
  readonly address: string | undefined;
  log(line: string, stream: "stdout" | "stderr"): void;
  exit(code: number, reason?: string): void;
}

export interface ProcessEvents {
  /** The process has got SIGTERM. It is killed after the grace period unless it exits. */
  onTerminate(): void;
  onExit(): void;
}

export interface ContainerScript {
  /** `run` is called when the container has started. Its result replaces `stopDelayMs`. */
  readonly run?: (process: ScriptedProcess) => ProcessEvents;
  readonly createError?: string;
  readonly startDelayMs?: number;
  readonly startError?: string;
  /** The process exits by itself after this time. By default, it runs until it is stopped. */
  readonly exitAfterMs?: number;
  readonly exitCode?: number;
  readonly exitReason?: string;
  /** `output` has the log lines written at start. */
  readonly output?: readonly string[];
  /** `stopDelayMs` is the time from SIGTERM to the exit; Infinity ignores SIGTERM until SIGKILL. The default is 0. */
  readonly stopDelayMs?: number;
  readonly stopExitCode?: number;
  /** The container uses this much while it runs. By default it uses nothing. */
  readonly usage?: { readonly cpus: number; readonly memoryBytes: number };
  /** Answers exec. The default is exit code 0, no output. */
  readonly exec?: (command: readonly string[], stdin: string) => ExecAnswer | Promise<ExecAnswer>;
  /** The function of a port answers `dial`. Other ports refuse the connection. */
  readonly listen?: Readonly<Record<number, (request: Uint8Array) => Uint8Array>>;
}

export interface ExecAnswer {
  readonly exitCode: number;
  readonly stdout?: string;
  readonly stderr?: string;
  /** `delayMs` says how long the process runs. */
  readonly delayMs?: number;
}

export interface PullScript {
  readonly delayMs?: number;
  readonly error?: string;
  readonly user?: string;
  readonly sizeBytes?: number;
}
