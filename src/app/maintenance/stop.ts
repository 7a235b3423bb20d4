/** `agent stop`: stops a node together with its pods. systemd also runs it at the start of a shutdown. */
import { readFileSync } from "node:fs";
import { errorMessage, raceTimeout } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { identifyProcess, listeningProcessOf, mountPointsBelow, type ProcessIdentity } from "#lib/linux/io.ts";
import { createLinuxHost, stopRemainingPods } from "#node/kubelet/io.ts";
import { withRuntimeForShutdown } from "#node/runtime/io.ts";
import { callAdminSocket } from "../admin-socket/client.ts";
import { adminSocketPath } from "../admin-socket/format.ts";
import { agentCommand } from "../config/agent-command.ts";
import { ConfigError } from "../config/config-error.ts";
import { isSystemdService } from "../config/data-directory/data-disk.ts";
import { type NodeFile, readNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths, type DataPaths } from "../config/data-directory/paths.ts";
import { findDetachedProcesses } from "../config/data-directory/sockets-file.ts";
import { defaultShutdownMs } from "../config/flags/pod-flags.ts";
import { hasSystemd, readServiceProperty, systemctl, unitName } from "../config/systemd.ts";
import { terminateProcesses } from "../preflight/stray-processes.ts";
import { probationEnvVar } from "../probation/probation-protocol.ts";
import { removeApiRedirect } from "../server/api/hold-api-address.ts";
import { isSameDirectory } from "./same-directory.ts";
import { unmountVolumes, volumeMountDirectories } from "./volume-mounts.ts";

/** An agent that takes longer to answer its first request counts as hung. */
const firstAnswerMsMax = 3_000;
const answerMsMax = 10_000;
/** Time for the agent to transfer leadership and close its store. */
const exitMsMax = 5_000;
/** Time for the HTTP proxy to finish its requests. */
const drainMsMax = 1_000;
/** Time beyond the grace period, for everything but the containers' own work. */
const overheadMsMax = 20_000;

/**
 * Returns the node's name once it has no process and no mount left. Idempotent.
 *
 * @throws ConfigError if `dataDirectory` holds no node, or if something did not stop in time
 */
export async function stopNode(dataDirectory: string, onStep: (what: string) => void): Promise<string> {
  const node = readNodeFile(dataPaths(dataDirectory).node);
  if (node === undefined) throw new ConfigError(`${dataDirectory} holds no node; pass the node's --data-dir`);
  const { lastDataDir = dataDirectory, shutdownMs = defaultShutdownMs } = node;
  const paths = dataPaths(isSameDirectory(lastDataDir, dataDirectory) ? lastDataDir : dataDirectory);
  const endMs = performance.now() + shutdownMs;

  onStep("stopping pods");
  const isResponsive = await askToStopPods(paths, endMs + overheadMsMax);
  onStep("stopping the agent");
  await terminateProcesses(findAgent(paths), isResponsive ? exitMsMax : 0);
  if (hasSystemd() && isSystemdService(paths.root)) await stopService();
  onStep("stopping what is left");
  await stopRuntime(paths, node, Math.max(0, endMs - performance.now()));
  await terminateProcesses(findDetachedProcesses(paths), drainMsMax);
  await unmountVolumes(paths, node);
  // A killed agent leaves this rule behind, which would keep local clients from reaching the next holder.
  if (node.cluster.apiAddress)
    removeApiRedirect(node.cluster.apiAddress.address, createSystemWorld({ level: "warn" }).log);

  // A killed agent keeps its socket until its last thread has exited.
  const exitedMs = performance.now() + overheadMsMax;
  while (findAgent(paths).length > 0 && performance.now() < exitedMs) await Bun.sleep(100);
  const processes = [...findAgent(paths), ...findDetachedProcesses(paths)].map(({ pid }) => `process ${pid}`);
  const mounts = await Promise.all(volumeMountDirectories(paths).map(mountPointsBelow));
  const left = [...processes, ...mounts.flat()];
  if (left.length === 0) return node.nodeName;
  throw new ConfigError(
    `the node has not stopped completely: ${left.join(", ")} remained; if a service manager restarts the agent, ` +
      "stop that service, and run this command again",
  );
}

/** Waits until the kubelet has done what it can. Returns false if the agent or its kubelet hangs. */
async function askToStopPods({ root }: DataPaths, endMs: number): Promise<boolean> {
  for (let limitMs = firstAnswerMsMax; performance.now() < endMs; limitMs = answerMsMax) {
    const signal = AbortSignal.timeout(limitMs);
    try {
      if ((await callAdminSocket({ dataDirectory: root, signal }, "stopPods")) === "done") return true;
    } catch {
      // The agent is down, has no kubelet yet, or is an older version. `stopRuntime` stops its pods.
      return !signal.aborted;
    }
    await Bun.sleep(100);
  }
  return false;
}

/** For an agent on probation, returns its supervisor, which would otherwise start the node again. */
function findAgent({ root }: DataPaths): readonly ProcessIdentity[] {
  const agent = listeningProcessOf(adminSocketPath(root));
  if (agent === undefined) return [];
  const read = (file: string): string => {
    try {
      return readFileSync(`/proc/${agent.pid}/${file}`, "latin1");
    } catch {
      // The agent is exiting.
      return "";
    }
  };
  const parent = Number(/^PPid:\s+(\d+)/m.exec(read("status"))?.[1]);
  const isSupervised = read("environ").split("\0").includes(`${probationEnvVar}=${parent}`);
  return [(isSupervised && identifyProcess(parent)) || agent];
}

/** Cancels automatic restarts, and ends an agent that has not opened its socket yet. */
async function stopService(): Promise<void> {
  // During a shutdown, this job waits for the present command, so waiting for the job would be a deadlock.
  await systemctl("stop", "--no-block", unitName);
  const main = identifyProcess(Number(await readServiceProperty("MainPID")));
  if (main) await terminateProcesses([main], exitMsMax);
}

async function stopRuntime(paths: DataPaths, { runtime: name, nodeName }: NodeFile, periodMs: number): Promise<void> {
  const world = createSystemWorld({ level: "warn" });
  const directory = paths.kubelet;
  const host = createLinuxHost({ directory });
  const result = withRuntimeForShutdown(
    { name, world, directory: paths.runtime, networkDirectory: paths.network, agentCommand: agentCommand() },
    (runtime) => stopRemainingPods({ world, host, runtime, nodeName, directory }, periodMs),
  ).catch(errorMessage);
  const late = "a container did not exit after SIGKILL, as happens when its disk or NFS server hangs";
  const failure = await raceTimeout(world.clock, periodMs + overheadMsMax, { result, late });
  if (failure === undefined) return;
  throw new ConfigError(`the agent has stopped, but pods may still be running: ${failure}; run this command again`);
}
