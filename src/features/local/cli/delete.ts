import { defineCommand, type Io, isConfirmed, type OptionsOf, UsageError, withProgress } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { DockerHost } from "./docker-host.ts";
import { defaultLocalClusterName, removeFromKubeconfig, kubeconfigFlag, kubeconfigPathOf } from "./kubeconfig.ts";

const syntax = defineCommand("delete [name]", "delete a cluster and all of its data")
  .option("-y, --yes", "do not ask for confirmation")
  .with(kubeconfigFlag)
  .examples("agent local delete");

type Options = OptionsOf<typeof syntax>;

export const localDeleteCommand = syntax.runs(deleteLocal);

async function deleteLocal(io: Io, given: string | undefined, options: Options): Promise<number> {
  const name = given ?? defaultLocalClusterName;
  const docker = await DockerHost.connect();
  if (!(await docker.has(name)))
    throw new UsageError(
      `there is no cluster ${name}; "${formatUserCommand("agent local list")}" shows those that exist`,
    );
  const question = `Delete the cluster ${name}, with all of its volumes and images?`;
  if (!options.yes && !(await isConfirmed(io, question))) return 1;
  // The cluster goes last, so that an interrupted run still finds it.
  removeFromKubeconfig(kubeconfigPathOf(options), name);
  await withProgress(io, `deleting ${name}`, () => docker.remove(name));
  io.out(`The cluster ${name} is deleted.\n`);
  return 0;
}
