/** `agent up` and `agent join`: run a node in the foreground until SIGTERM or SIGINT. */
import { readFileSync } from "node:fs";
import { hideArgument } from "../../lib/linux/edge/index.ts";
import {
  countFailure,
  dataPaths,
  type EndReason,
  kubernetesVersion,
  kubunVersion,
  type NodeConfig,
  type NodeSettings,
  readNodeFile,
  resolveConfig,
  restartDelayMs,
  startNode,
} from "../../app/index.ts";
import { UsageError } from "../errors.ts";
import { asTyped } from "../output/text.ts";
import type { Io } from "../terminal/io.ts";

/** Resolves when the node has stopped. `peer` is the argument of `agent join`. */
export async function up(io: Io, settings: NodeSettings, peer?: string): Promise<void> {
  const config = await resolveConfig(settings, peer);
  const stopped = signalled();
  io.detach();
  for (let failures = 0; ;) {
    const startedAt = performance.now();
    const why = await run(io, config, stopped);
    if (why === "failed") {
      failures = countFailure(failures, performance.now() - startedAt);
      await Promise.race([Bun.sleep(restartDelayMs(failures)), stopped]);
    } else if (why !== "promoted" && why !== "renewed") return;
  }
}

/** Starts the node and waits until it must stop or start again. */
async function run(io: Io, config: NodeConfig, stopped: Promise<string>): Promise<EndReason | "stopped"> {
  const startedAt = performance.now();
  // Printed with the first part, so that a failed start prints only its error.
  let head = `kubun ${kubunVersion} (Kubernetes ${kubernetesVersion.split("+")[0]})\n`;
  const node = await startNode(config, {
    onPart: (name, value) => {
      io.out(`${head}  ${name.padEnd(12)} ${value}\n`);
      head = "";
    },
  });
  const what = node.role === "worker" ? "node" : "cluster";
  io.out(
    `The ${what} is ready after ${Math.round(performance.now() - startedAt)} ms. Next:\n\n${next(node.role, config)}\n`,
  );
  const why = await Promise.race([node.over, stopped.then((signal) => ({ signal }))]);
  if (why === "left") io.error("this node has left the cluster; stopping\n");
  else if (why === "promoted") io.error("the cluster has too few servers: this node becomes one; pods keep running\n");
  else if (why === "failed") io.error("an unexpected error: the node starts again; pods keep running\n");
  else if (why === "renewed") io.error("the certificates were renewed: the node starts again; pods keep running\n");
  else io.error(`${why.signal}: stopping; pods keep running\n`);
  await node.stop();
  return typeof why === "string" ? why : "stopped";
}

function next(role: "server" | "worker", { dataDirectory, kubeconfigPath, isApiOnly }: NodeConfig): string {
  if (role === "worker") return `  agent status --data-dir ${dataDirectory}\n`;
  const kubectl = `  export KUBECONFIG=${kubeconfigPath}\n  kubectl get ${isApiOnly ? "namespaces" : "nodes"}\n`;
  if (isApiOnly) return kubectl;
  return `${kubectl}\nTo run an image of your own, in another terminal:\n\n  ${asTyped("docker save IMAGE | agent image load -")}\n`;
}

/** `agent join`: a restart needs neither peer nor token; a first start needs both. */
export async function join(io: Io, peer: string | undefined, settings: NodeSettings): Promise<void> {
  const config = await resolveConfig(settings);
  if (readNodeFile(dataPaths(config.dataDirectory).node) !== undefined) return up(io, settings);
  const token = readToken(config);
  if (peer === undefined) throw new UsageError("name any node of the cluster: agent join 10.0.0.5 --token …");
  if (token === undefined) {
    throw new UsageError('a new node needs a token: print one with "agent token create" on a node of the cluster');
  }
  await up(io, { ...settings, token }, peer);
}

function readToken({ token, tokenFile }: NodeConfig): string | undefined {
  if (token !== undefined) {
    // Other users of this machine can list processes.
    hideArgument(token);
    return token;
  }
  if (tokenFile === undefined) return process.env["KUBUN_TOKEN"];
  try {
    return readFileSync(tokenFile, "utf8").trim();
  } catch (error) {
    throw new UsageError(`--token-file cannot be read: ${(error as Error).message}`);
  }
}

/** Resolves at the first signal. The second one ends the process at once. */
function signalled(): Promise<string> {
  let stopping = false;
  return new Promise((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      process.on(signal, () => {
        if (stopping) process.exit(1);
        stopping = true;
        resolve(signal);
      });
    }
  });
}
