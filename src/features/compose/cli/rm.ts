import { defineCommand, type Io, isConfirmed, type OptionsOf } from "#cli/index.ts";
import { down, isServiceDown, composeServiceOf, takeProjectSnapshot, workloadsOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, resolveServiceSelection } from "./project.ts";

const syntax = defineCommand("rm [service...]", "remove the services that are stopped")
  .inherits(projectFlags)
  .connected()
  .option("-f, --force", "do not ask for confirmation")
  .option("-y, --yes", "the same as --force")
  .option("-s, --stop", "also stop and remove the services that are running")
  .option("-v, --volumes", "also delete their anonymous volumes")
  .examples("agent compose rm -f", "agent compose rm -fsv cache");

type Options = OptionsOf<typeof syntax>;

export const composeRmCommand = syntax.runs("destructive", composeRm);

async function composeRm(io: Io, args: readonly string[], options: Options): Promise<number> {
  const selection = await resolveServiceSelection(io, options, args);
  const { handle, perform } = await connectToProject(io, options, selection.project);
  const snapshot = await takeProjectSnapshot(handle);
  const services = workloadsOf(snapshot, selection.services)
    .filter((each) => options.stop || isServiceDown(snapshot, each))
    .map((each) => composeServiceOf(each)!);
  if (services.length === 0) {
    io.error("No stopped services\n");
    return 0;
  }
  const isForced = options.force || options.yes;
  if (!isForced && !(await isConfirmed(io, `Remove ${services.join(", ")}?`))) return 1;
  await perform(`removing ${services.join(", ")}`, (own) =>
    down(own, { services, isDeleted: () => false, deletesAnonymous: options.volumes }),
  );
  return 0;
}
