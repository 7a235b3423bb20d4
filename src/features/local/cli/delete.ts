import { defineCommand, type Io, type OptionsOf, type Plan, UsageError, withProgress } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { DockerHost } from "./docker-host.ts";
import { defaultLocalClusterName, removeFromKubeconfig, kubeconfigFlag, kubeconfigPathOf } from "./kubeconfig.ts";

const syntax = defineCommand("delete [name]", "delete a cluster and all of its data")
  .with(kubeconfigFlag)
  .examples("agent local delete");

type Options = OptionsOf<typeof syntax>;

export const localDeleteCommand = syntax.plans(planDeletion);

async function planDeletion(io: Io, given: string | undefined, options: Options): Promise<Plan> {
  const name = given ?? defaultLocalClusterName;
  const docker = await DockerHost.connect();
  if (!(await docker.has(name)))
    throw new UsageError(
      `there is no cluster ${name}; "${formatUserCommand("agent local list")}" shows those that exist`,
    );
  const data = { cluster: name };
  return {
    interaction: "confirm",
    describe: () => ({ text: `This deletes the cluster ${name}, with all of its volumes and images.\n`, data }),
    async apply(print) {
      // The cluster goes last, so that an interrupted run still finds it.
      removeFromKubeconfig(kubeconfigPathOf(options), name);
      await withProgress(io, `deleting ${name}`, () => docker.remove(name));
      print({ text: `The cluster ${name} is deleted.\n`, data });
    },
  };
}
