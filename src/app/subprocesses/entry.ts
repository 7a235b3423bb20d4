/** `agent part <name>`: a subprocess of the agent. It runs components, and the agent calls its methods. */
import { createSystemWorld } from "#lib/base/io.ts";
import { PR, signals } from "#lib/linux/index.ts";
import { processControl } from "#lib/linux/io.ts";
import { Channel } from "#lib/rpc/index.ts";
import type { Environment } from "../components/component.ts";
import { handleUncaughtErrors } from "../components/escaped-errors.ts";
import { exitCodes } from "../components/exit-codes.ts";
import { ComponentRunner } from "../components/runner.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { dataPaths } from "../config/paths.ts";
import { type CommonMethods, loadedMessage, type SubprocessMethods, type SubprocessName } from "./protocol.ts";
import { releaseMemoryWhenIdle } from "./release-memory.ts";

type MethodsFor<Name extends SubprocessName> = (runner: ComponentRunner) => SubprocessMethods[Name];

/** Each subprocess loads only its own code. */
const subprocesses: { readonly [Name in SubprocessName]: () => Promise<MethodsFor<Name>> } = {
  kubelet: async () => (await import("./kubelet/index.ts")).kubeletMethods,
  services: async () => (await import("./services/index.ts")).servicesMethods,
  ingress: async () => (await import("./ingress/index.ts")).ingressMethods,
};

const isSubprocess = (name: string): name is SubprocessName => Object.hasOwn(subprocesses, name);

export async function runSubprocess([name = ""]: readonly string[]): Promise<void> {
  if (!isSubprocess(name) || process.send === undefined) throw new Error('only "agent up" and "agent join" start this');
  endWithAgent();
  const methodsFor = await subprocesses[name]();
  process.once("message", (config: NodeConfig) => serve(name, config, methodsFor));
  process.send(loadedMessage);
  releaseMemoryWhenIdle();
}

/** A subprocess without its agent would work against the next agent. */
function endWithAgent(): void {
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  process.on("disconnect", () => process.exit(0));
  // Ctrl-C reaches all processes of the terminal. The agent decides what happens.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => undefined);
}

function serve(place: SubprocessName, config: NodeConfig, methodsFor: (runner: ComponentRunner) => object): void {
  const world = createSystemWorld({ level: config.logLevel });
  const onFatal = (error: unknown): never => {
    world.log.error("an unexpected error ends the process", { error });
    process.exit(exitCodes.failed);
  };
  handleUncaughtErrors(onFatal);
  const lines: Parameters<Environment["print"]>[] = [];
  const environment: Environment = {
    world,
    config,
    paths: dataPaths(config.dataDirectory),
    print: (label, text) => void lines.push([label, text]),
  };
  const runner = new ComponentRunner({ place, environment, onFatal });
  const common: CommonMethods = {
    ping: () => undefined,
    lines: () => lines,
    status: () => runner.status(),
    async stop() {
      await runner.stop();
      process.exit(0);
    },
  };
  const channel = new Channel({
    post: (message) => void process.send?.(message),
    functions: { ...common, ...methodsFor(runner) },
  });
  process.on("message", (message) => channel.receive(message));
}
