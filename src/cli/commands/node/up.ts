/** `agent up`: runs a node in the foreground until SIGTERM or SIGINT. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import {
  agentCommand,
  callAdminSocket,
  convertIfNeeded,
  nextFailureCount,
  dataPaths,
  defaultDataDirectory,
  type NodeStopReason,
  exitCodes,
  isOnProbation,
  kubernetesVersion,
  kubunVersion,
  loadFailingAgentModule,
  loadProbationModule,
  type NodeComposition,
  type NodeConfig,
  NodeLeftError,
  type NodeSettings,
  probationPassedExitCode,
  recordLastFailure,
  rejoinIfNeeded,
  resolveConfig,
  restartDelayMs,
  startNode,
} from "#app/index.ts";
import { errorMessage, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { createSystemWorld, runProgram, systemRandom } from "#lib/base/io.ts";
import { PR, signals } from "#lib/linux/index.ts";
import { notifySystemd, processControl, resetProcess } from "#lib/linux/io.ts";
import { formatUserCommand } from "../../output/text.ts";
import { nodeFlags, nodeSettingsOf } from "../../program/node-flags.ts";
import { describeError } from "../../errors.ts";
import { type CommandDefinition, defineCommand } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "up",
  "start a node in the foreground",
  "Start the first node of a cluster, or restart the node in the data directory. An installed node starts with " +
    'its saved settings. The command runs in the foreground. Ctrl-C or SIGTERM stops it, but its pods keep running. "agent stop" stops them too.',
)
  .with(nodeFlags(["node", "addresses", "resources", "pods", "cluster", "store", "access", "audit"]))
  .examples(
    "sudo agent up",
    "sudo agent up --data-dir /srv/kubun --bind 127.0.0.1",
    "agent up --runtime simulated --data-dir /tmp/try",
  )
  .needsLinux();

export const upCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.runs("non-destructive", (io, options) => up(io, composition, { settings: nodeSettingsOf(options) }));

interface StartRequest {
  readonly settings: NodeSettings;
  /** The argument of `agent join`. */
  readonly peer?: string | undefined;
  /** Replaces `resolveConfig`. Each attempt calls it, so that its errors are paced and recorded like all others. */
  readonly configure?: () => Promise<NodeConfig>;
}

/** Returns the exit code once the node has stopped. */
export async function up(io: Io, composition: NodeComposition, request: StartRequest): Promise<number> {
  // Die with the supervising parent. During an upgrade, the old binary runs this binary as a child on probation. If
  // orphaned, this process would hold the ports that the next start needs.
  if (isOnProbation) processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  resetProcess();
  let stopped: Promise<string> | undefined;
  const untilStopped = () => (stopped ??= signalled());
  for (;;) {
    try {
      return await tryToRun(io, composition, { ...request, untilStopped });
    } catch (error) {
      if (!(await shouldRetryStart())) throw error;
      notifySystemd(`STATUS=cannot start: ${errorMessage(error).replaceAll("\n", " ")}`);
      const signal = await Promise.race([Bun.sleep(startRetryMs), untilStopped()]);
      if (signal !== undefined) return 0;
    }
  }
}

const startRetryMs = 10_000;
/** Leaves the last attempt enough of the 90 s that systemd allows for a start. */
const retryingMsMax = 45_000;

/**
 * systemd restarts a failed agent after one second, and has no backoff before version 254. No error is certain to last,
 * so the agent paces further attempts itself. A start that a user has requested still fails at once.
 */
async function shouldRetryStart(): Promise<boolean> {
  return performance.now() < retryingMsMax && (await loadFailingAgentModule()).isAutomaticRestart();
}

interface Invocation extends StartRequest {
  /** The first call installs the signal handlers. */
  readonly untilStopped: () => Promise<string>;
}

/** Records the cause of a failure for `agent status`. */
async function tryToRun(io: Io, composition: NodeComposition, invocation: Invocation): Promise<number> {
  const { settings, configure = () => resolveConfig(settings) } = invocation;
  let dataDirectory = resolve(String(settings["dataDir"] ?? defaultDataDirectory()));
  try {
    await convertIfNeeded(await resolveConfig(settings), io.error);
    const config = await configure();
    dataDirectory = config.dataDirectory;
    await composition.checkConfig(config);
    return await keepRunning(io, composition, config, invocation);
  } catch (error) {
    if (error instanceof NodeLeftError) {
      io.error(`${describeError(error)}\n`);
      return exitCodes.removed;
    }
    // Do not record the failure if another agent is running on this data directory. This second agent was rejected, and
    // that says nothing about the running agent's health.
    const status = callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(1_000) }, "status");
    await status.catch(() => recordLastFailure(dataPaths(dataDirectory), error));
    throw error;
  }
}

/** Runs the node, restarting it whenever it requests that. Returns the exit code. */
async function keepRunning(
  io: Io,
  composition: NodeComposition,
  config: NodeConfig,
  { peer, untilStopped }: Invocation,
): Promise<number> {
  // Rejoin only once per command, so that a node removed while running cannot return with its old token.
  const mayRejoin = peer !== undefined || existsSync(dataPaths(config.dataDirectory).rejoin);
  if (mayRejoin && !isOnProbation) await rejoinIfNeeded(config, io.error);
  const stopped = untilStopped();
  io.detach();
  for (let failures = 0; ;) {
    const startedAt = performance.now();
    const why = await run(io, composition, config, stopped);
    if (why === "stopped" || why === "left") return 0;
    if (why === "proven") return probationPassedExitCode;
    const hasFailed = why === "failed" || why === "reopened";
    if (why === "rejected" || (hasFailed && isOnProbation)) return 1;
    if (why === "probation" && (await tryOtherBinary(config, stopped)) === "stopped") return 0;
    if (hasFailed) {
      failures = nextFailureCount(failures, performance.now() - startedAt);
      await Promise.race([Bun.sleep(restartDelayMs(failures, systemRandom)), stopped]);
    }
  }
}

/**
 * Runs the upgrade's new binary on probation, as a supervised child process. If the new binary proves healthy, this
 * process execs it and keeps its PID, so systemd and shells notice nothing.
 */
async function tryOtherBinary(config: NodeConfig, stopped: Promise<string>): Promise<"rejected" | "stopped"> {
  const { runProbation, withoutToken } = await loadProbationModule();
  const words = withoutToken(process.argv.slice(2));
  const world = createSystemWorld({ level: config.logLevel });
  const outcome = await runProbation({ world, directory: dataPaths(config.dataDirectory).upgrade, words, stopped });
  if (outcome.type !== "installed") return outcome.type;
  return process.execve!(outcome.binaryPath, [process.argv0, ...words], process.env);
}

const endMessages: Readonly<Record<NodeStopReason, string>> = {
  left: "this node has left the cluster; stopping",
  promoted: "the cluster has too few servers: promoting this node; pods keep running",
  failed: "unexpected error: restarting the node; pods keep running",
  renewed: "the certificates were renewed: restarting the node; pods keep running",
  readdressed: "the machine has a new address: restarting the node; pods keep running",
  reopened: "opening the store again: restarting the node; pods keep running",
  probation: "upgrade: starting another binary on probation; pods keep running",
  proven: "upgrade: this binary is healthy and will be installed; pods keep running",
  rejected: "upgrade: rolling back to the installed binary; pods keep running",
};

const startMsMax = 30_000;

/** Starts the node, and waits until it must stop or restart. */
async function run(
  io: Io,
  composition: NodeComposition,
  config: NodeConfig,
  stopped: Promise<string>,
): Promise<NodeStopReason | "stopped"> {
  const startedAt = performance.now();
  // Printed with the first line, so that a failed start prints only its error.
  let head = `kubun ${kubunVersion} (Kubernetes ${kubernetesVersion.split("+")[0]})\n`;
  // Report readiness to systemd after a while, even if the node is still waiting for other servers. Otherwise the node
  // would block this machine's boot, which those servers may depend on.
  const waiting = setTimeout(() => notifySystemd("READY=1\nSTATUS=still starting; see the log"), startMsMax);
  const print = (name: string, value: string): void => {
    io.out(`${head}  ${name.padEnd(12)} ${value}\n`);
    head = "";
  };
  const onOffline = (): void => {
    clearTimeout(waiting);
    print(
      "offline",
      "no server with a quorum is reachable; this node keeps running its pods, and catches up when it reconnects",
    );
    notifySystemd(`READY=1\nSTATUS=${config.nodeName} is in offline mode`);
  };
  const node = await startNode(config, { composition, print, stopped, onOffline }).finally(() => clearTimeout(waiting));
  if (node === undefined) {
    io.error(`${await stopped}: stopping; pods keep running\n`);
    return "stopped";
  }
  if (typeof node === "string") {
    io.error(`${endMessages[node]}\n`);
    return node;
  }
  notifySystemd(`READY=1\nSTATUS=${config.nodeName} runs as a ${node.role}`);
  const what = node.role === "worker" ? "node" : "cluster";
  io.out(
    `The ${what} is ready after ${Math.round(performance.now() - startedAt)} ms. Next:\n\n${next(node.role, config)}\n`,
  );
  const checks = new AbortController();
  if (node.isFirstStart && config.runtime !== "simulated") void reportMachine(io, config, checks.signal);
  const why = await Promise.race([node.over, stopped.then((signal) => ({ signal }))]);
  const stopping = node.isShuttingDown() ? "shutting down" : "stopping; pods keep running";
  io.error(`${typeof why === "string" ? endMessages[why] : `${why.signal}: ${stopping}`}\n`);
  checks.abort();
  await node.stop();
  return typeof why === "string" ? why : "stopped";
}

/**
 * Prints the findings of the machine checks that `agent install` runs. Anything that would harm the machine has already
 * failed the preflight. The other checks are slow and load a lot of code, so they run after startup in a separate
 * process. The node's own pods make a test container unnecessary.
 */
async function reportMachine(io: Io, { dataDirectory }: NodeConfig, signal: AbortSignal): Promise<void> {
  try {
    const command = [
      ...agentCommand(),
      "check",
      "--machine",
      "--without-container",
      "--data-dir",
      dataDirectory,
      "--quiet",
    ];
    io.error((await runProgram(command, { signal, timeoutMs: 5 * 60_000, exitCodes: "any" })).stdout);
  } catch (error) {
    if (signal.aborted) return;
    io.error(`This machine was not checked (${errorMessage(error)}); run "agent check --machine".\n`);
  }
}

function next(role: "server" | "worker", { dataDirectory, kubeconfigPath, isApiOnly }: NodeConfig): string {
  if (role === "worker") return `  agent status --data-dir ${shellQuoteIfNeeded(dataDirectory)}\n`;

  // The user who ran sudo cannot read root's kubeconfig.
  const access = process.env["SUDO_USER"]
    ? `sudo install -m 600 -o $USER ${shellQuoteIfNeeded(kubeconfigPath)} ~/kubun.yaml\n  export KUBECONFIG=~/kubun.yaml`
    : `export KUBECONFIG=${shellQuoteIfNeeded(kubeconfigPath)}`;
  const kubectl = `  ${access}\n  kubectl get ${isApiOnly ? "namespaces" : "nodes"}\n`;
  if (isApiOnly) return kubectl;
  return `${kubectl}\nTo run an image of your own, in another terminal:\n\n  ${formatUserCommand("docker save IMAGE | agent image load -")}\n`;
}

/** Resolves on the first signal. A second signal exits immediately. */
function signalled(): Promise<string> {
  let stopping = false;
  return new Promise((onSignal) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      process.on(signal, () => {
        if (stopping) process.exit(1);
        stopping = true;
        onSignal(signal);
      });
    }
  });
}
