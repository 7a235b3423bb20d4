/**
 * Scripts that control a simulated runtime. Without a script, containers start immediately and run until they are
 * stopped.
 */
import type { World } from "#lib/base/index.ts";
import type { ContainerConfig, SandboxConfig } from "../types.ts";

export interface SimulatedRuntimeOptions {
  readonly world: World;
  /** Called once for each container, when it is created. */
  readonly script?: (container: ContainerConfig, sandbox: SandboxConfig) => ContainerScript;
  /** Called once for each sandbox. */
  readonly sandboxScript?: (sandbox: SandboxConfig) => { readonly delayMs?: number; readonly error?: string };
  /** Decides the outcome of `pull`. By default, every reference exists. */
  readonly registry?: (reference: string, auth: string | undefined) => PullScript;
  /** Images that are present from the start. */
  readonly images?: readonly string[];
  /** The first two octets of pod IPs. The last two octets count up. Defaults to `10.42`. */
  readonly addressPrefix?: string;
  /** Returns the node's pod CIDR, which overrides `addressPrefix`. Released addresses are reused. */
  readonly podCidr?: () => string | undefined;
}

/** A script controls its running container with these methods. */
export interface ScriptedProcess {
  readonly id: string;
  /** Undefined for a `hostNetwork` pod. */
  readonly address: string | undefined;
  log(line: string, stream: "stdout" | "stderr"): void;
  exit(code: number, reason?: string): void;
}

export interface ProcessEvents {
  /** Called on SIGTERM. The process is killed after the grace period unless it exits. */
  onTerminate(): void;
  onExit(): void;
}

export interface ContainerScript {
  /** Called when the container has started. Its result overrides `stopDelayMs`. */
  readonly run?: (process: ScriptedProcess) => ProcessEvents;
  readonly createError?: string;
  readonly startDelayMs?: number;
  readonly startError?: string;
  /** The time after which the process exits on its own. By default, it runs until it is stopped. */
  readonly exitAfterMs?: number;
  readonly exitCode?: number;
  readonly exitReason?: string;
  /** Log lines to write at startup. */
  readonly output?: readonly string[];
  /** The time from SIGTERM to exit. Infinity ignores SIGTERM. Defaults to 0. */
  readonly stopDelayMs?: number;
  readonly stopExitCode?: number;
  /** The container's resource usage while it runs. Defaults to none. */
  readonly usage?: { readonly cpus: number; readonly memoryBytes: number };
  /** Handles exec. Defaults to exit code 0 and no output. */
  readonly exec?: (command: readonly string[], stdin: string) => ScriptedExecResult | Promise<ScriptedExecResult>;
  /** `dial` handlers by port. Other ports refuse the connection. */
  readonly listen?: Readonly<Record<number, (request: Uint8Array) => Uint8Array>>;
}

export interface ScriptedExecResult {
  readonly exitCode: number;
  readonly stdout?: string;
  readonly stderr?: string;
  /** How long the process runs. */
  readonly delayMs?: number;
}

export interface PullScript {
  readonly delayMs?: number;
  readonly error?: string;
  readonly user?: string;
  readonly sizeBytes?: number;
}

/** Lets real charts start: every image satisfies `runAsNonRoot`, and init containers and Jobs succeed. */
export const stubScripts = {
  registry: () => ({ user: "65532" }),
  script: ({ runsToCompletion }) => (runsToCompletion ? { exitAfterMs: 1_000 } : {}),
} satisfies Partial<SimulatedRuntimeOptions>;
