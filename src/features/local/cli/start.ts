import { defineCommand, type Io, type OptionsOf, UsageError, withProgress } from "#cli/index.ts";
import { dockerErrorMessage } from "#node/runtime/docker/io.ts";
import { DockerHost, isPortConflict } from "./docker-host.ts";
import {
  defaultLocalClusterName,
  kubeconfigFlag,
  kubeconfigPathOf,
  selectContext,
  warnIfShadowed,
} from "./kubeconfig.ts";
import { prefixedClusterName } from "./plan.ts";

const syntax = defineCommand("start [name]", "start a stopped cluster, and switch to its context")
  .with(kubeconfigFlag)
  .examples("agent local start");

export const localStartCommand = syntax.runs("non-destructive", startLocal);

async function startLocal(io: Io, given: string | undefined, options: OptionsOf<typeof syntax>): Promise<void> {
  const name = given ?? defaultLocalClusterName;
  const docker = await DockerHost.connect();
  try {
    await withProgress(io, `starting ${name}`, () => docker.start(name, io.signal));
  } catch (error) {
    if (error instanceof UsageError || io.signal.aborted) throw error;
    const message = dockerErrorMessage(error);
    const remedy = isPortConflict(message)
      ? "stop the cluster or program that uses this port, and try again"
      : `see "docker logs ${prefixedClusterName(name)}-1"`;
    throw new UsageError(`the cluster ${name} failed to start: ${message}; ${remedy}`, { cause: error });
  }

  const path = kubeconfigPathOf(options);
  const context = prefixedClusterName(name);
  const access = selectContext(path, name)
    ? `${context} is the current context of ${path}`
    : `${path} has no context ${context}, so use the kubeconfig that the cluster was created with`;
  warnIfShadowed(io, options);
  io.out(`The cluster ${name} is ready. ${access}.\n`);
}
