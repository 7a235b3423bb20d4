/** Entry point of `agent part <name>`, a subprocess that runs components and serves calls from the agent. */
import { openSync } from "node:fs";
import { useClusterFormat } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { PR, signals } from "#lib/linux/index.ts";
import { isSystemdShutdownRunning, processControl, setProcessName, systemCall } from "#lib/linux/io.ts";
import { RpcChannel } from "#lib/rpc/index.ts";
import type { ComponentEnvironment } from "../components/component.ts";
import { handleUncaughtErrors } from "../components/escaped-errors.host.ts";
import { exitCodes } from "../components/exit-codes.ts";
import { ComponentRunner } from "../components/runner.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { AgentIpcChannel, agentIpcChannel } from "./agent-ipc-channel.ts";
import { offlineCache, openOfflineCache } from "./offline-cache.ts";
import {
  type AgentMethods,
  type CommonSubprocessMethods,
  subprocessLoadedMessage,
  type SubprocessMethods,
  type SubprocessName,
} from "./protocol.ts";
import { releaseMemoryWhenIdle } from "./release-memory.ts";

type MethodsFor<Name extends SubprocessName> = (runner: ComponentRunner) => SubprocessMethods[Name];

/** Loads the code of each subprocess. */
export type SubprocessLoaders = { readonly [Name in SubprocessName]: () => Promise<MethodsFor<Name>> };

export async function runSubprocess(subprocesses: SubprocessLoaders, [name = ""]: readonly string[]): Promise<void> {
  const isSubprocess = (word: string): word is SubprocessName => Object.hasOwn(subprocesses, word);
  if (!isSubprocess(name) || process.send === undefined)
    throw new Error('this command is internal to "agent up" and "agent join"');
  // Kill the kubelet when the agent dies, because an orphaned kubelet would conflict with the next agent's kubelet. The
  // other subprocesses outlive the agent, and stop their conflicting components themselves.
  if (name === "kubelet") processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  // Istio's nftables backend finds the kubelet by this name, to learn which user sends the probes.
  if (name === "kubelet") setProcessName(name);
  process.on("disconnect", exit);
  // Ctrl-C reaches every process in the terminal, but only the agent should react to it.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => undefined);
  const methodsFor = await subprocesses[name]();
  process.once("message", (config: NodeConfig) => serve(name, config, methodsFor));
  process.send(subprocessLoadedMessage);
  releaseMemoryWhenIdle();
}

const exit = (): never => process.exit(0);

/** How long an orphaned process keeps serving its ports, with increasingly stale routes and DNS records. */
const orphanMsMax = 10 * 60_000;
/** A component that is still starting may be blocked on the agent that has exited. */
const stopMsMax = 5_000;

/** Stops everything but the listeners. They keep serving until the next agent sends SIGTERM, or for `orphanMsMax`. */
async function outliveAgent(link: AgentIpcChannel, runner: ComponentRunner): Promise<void> {
  const due = new Promise((resolve) => {
    process.once("SIGTERM", resolve);
    setTimeout(resolve, orphanMsMax);
  });
  const timer = setTimeout(exit, stopMsMax);
  const postponed = await link.outlive(() => runner.stop());
  clearTimeout(timer);
  if (postponed.length === 0 || isSystemdShutdownRunning()) exit();
  void due.then(() => Promise.all(postponed.map((finish) => finish()))).then(exit);
}

function serve(scope: SubprocessName, config: NodeConfig, methodsFor: (runner: ComponentRunner) => object): void {
  const world = createSystemWorld({ level: config.logLevel });
  const onFatal = (error: unknown): never => {
    world.log.error("unexpected error, exiting", { error });
    process.exit(exitCodes.failed);
  };
  handleUncaughtErrors(onFatal);
  const lines: Parameters<ComponentEnvironment["print"]>[] = [];
  const environment: ComponentEnvironment = {
    world,
    config,
    paths: dataPaths(config.dataDirectory),
    print: (label, text) => void lines.push([label, text]),
  };
  const runner = new ComponentRunner({ scope, environment, onFatal });
  let outliving: Promise<void> | undefined;
  const stop = (): Promise<void> => (outliving ??= outliveAgent(link, runner));
  const common: CommonSubprocessMethods = {
    ping: () => undefined,
    useClusterFormat,
    setLinkState: (state) => cache.setState(state),
    lines: () => lines,
    status: () => runner.status(),
    stop: scope === "kubelet" ? () => runner.stop().then(exit) : stop,
  };
  const channel = new RpcChannel<AgentMethods>({
    post: (message) => {
      if (process.connected) process.send?.(message);
    },
    functions: { ...common, ...methodsFor(runner) },
  });
  const link: AgentIpcChannel = new AgentIpcChannel(channel);
  runner.provide(agentIpcChannel, link);
  const cache = openOfflineCache(world, config.nodeName, link);
  runner.provide(offlineCache, cache);
  if (scope !== "kubelet") {
    const nowhere = openSync("/dev/null", "w");
    process.off("disconnect", exit).on("disconnect", () => {
      channel.close(new Error("the agent has exited"));
      // Close the inherited output, so that whoever reads the agent's output sees EOF.
      for (const fd of [1, 2]) systemCall("dup3", "close the output", nowhere, fd, 0);
      void stop();
    });
  }
  process.on("message", (message) => channel.receive(message));
}
