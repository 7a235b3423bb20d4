import { defineCommand, type Io, withProgress } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { DockerHost } from "./docker-host.ts";
import { defaultLocalClusterName } from "./kubeconfig.ts";

export const localStopCommand = defineCommand("stop [name]", "stop a cluster, and keep its data")
  .examples("agent local stop")
  .runs("non-destructive", stopLocal);

async function stopLocal(io: Io, given: string | undefined): Promise<void> {
  const name = given ?? defaultLocalClusterName;
  const docker = await DockerHost.connect();
  await withProgress(io, `stopping ${name}`, () => docker.stop(name, io.signal));
  io.out(
    `The cluster ${name} is stopped. To start it again, run "${formatUserCommand(`agent local start ${name}`)}".\n`,
  );
}
