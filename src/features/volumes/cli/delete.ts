import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, withProgress } from "#cli/index.ts";
import { findUnknownDirectory, readVolumeOverview } from "./directories.ts";

const syntax = defineCommand("delete <node/directory>", "delete a directory that belongs to no volume")
  .connected()
  .examples("agent volume delete m2/pvc-1f0c…");

type Options = OptionsOf<typeof syntax>;

export const volumeDeleteCommand = syntax.plans(planDeletion);

async function planDeletion(io: Io, location: string, options: Options): Promise<Plan> {
  const { client } = await openSession(io, options);
  const { nodeName, kind, name, claim, copyTime, hasNewerFiles, isNeeded } = findUnknownDirectory(
    await readVolumeOverview(client),
    location,
  );
  const data = { node: nodeName, directory: name, claim };
  const origin = claim ? ` Their last claim was ${claim}.` : "";
  const age = copyTime ? ` They are a standby copy from ${copyTime}.` : "";
  const risk = isNeeded
    ? " The claim's current files are damaged or older, so these may be the only good ones."
    : hasNewerFiles || copyTime
      ? " They may hold the only copy of its last writes before a restore."
      : "";
  return {
    interaction: "confirm",
    describe: () => ({ text: `This permanently deletes the files in ${location}.${origin}${age}${risk}\n`, data }),
    async apply(print) {
      // A volume may have started to use the directory while the prompt was open.
      findUnknownDirectory(await readVolumeOverview(client), location);
      const remove = () => callKubelet({ world: io, client }, nodeName, kubeletRoutes.removeDirectory(kind), { name });
      await withProgress(io, `deleting ${location}`, remove);
      print({ text: `${location} deleted\n`, data });
    },
  };
}
