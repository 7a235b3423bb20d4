import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import {
  claimNamesOf,
  down,
  isProjectDirectoryClaim,
  orphansOf,
  takeProjectSnapshot,
  warnOfOrphans,
} from "../api/index.ts";
import { projectFlags, timeoutFlag, timeoutSecondsOf } from "./flags.ts";
import { connectToProject, hasFiles, orphanPolicyOf, readProject, resolveServiceSelection } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("down [service...]", "remove the services, but keep their volumes")
  .inherits(projectFlags)
  .connected()
  .option(
    "-v, --volumes",
    "also delete the releases, the anonymous volumes and those that the files define, with their data",
  )
  .option("--remove-orphans", "also remove the services that the files do not define")
  .with(timeoutFlag)
  .with(unsupportedFlags({ "--rmi <type>": "nodes remove unused images themselves when their disks fill up" }))
  .examples("agent compose down", "agent compose down -v");

type Options = OptionsOf<typeof syntax>;

export const composeDownCommand = syntax.runs("destructive", composeDown);

async function composeDown(io: Io, args: readonly string[], options: Options): Promise<void> {
  if (options.volumes && args.length > 0) {
    throw new UsageError(
      '-v cannot be used with service names, because other services may share the volumes; "agent compose rm -sv" deletes only anonymous volumes',
    );
  }
  const timeoutSeconds = timeoutSecondsOf(options);
  const { project, services, loaded } = await resolveServiceSelection(io, options, args);
  const defining =
    loaded ??
    (options.volumes && hasFiles(options) ? await readProject(io, options, [], { ignoresMisuses: true }) : undefined);
  // Docker never deletes a bind mount.
  const isDeleted = (claim: string) =>
    options.volumes === true &&
    !isProjectDirectoryClaim(claim) &&
    (defining === undefined || claimNamesOf(defining.project).includes(claim));
  const { handle, perform } = await connectToProject(io, options, project);
  const claims = await perform(`removing ${project}`, async (own) => {
    const snapshot = await takeProjectSnapshot(own);
    const policy = loaded && orphanPolicyOf(loaded, options);
    if (loaded && policy === "warn" && args.length === 0) warnOfOrphans(own, loaded, snapshot);
    const orphans = loaded && policy === "remove" ? orphansOf(loaded, [...snapshot.workloads, ...snapshot.pods]) : [];
    const chosen = services.length > 0 ? [...services, ...orphans] : undefined;
    return down(own, {
      services: chosen,
      isDeleted,
      deletesAnonymous: options.volumes,
      deletesHistory: options.volumes,
      timeoutSeconds,
    });
  });
  if (args.length > 0) return;
  const { directories = [], kept = [] } = Object.groupBy(claims, (name) =>
    isProjectDirectoryClaim(name) ? "directories" : "kept",
  );
  for (const name of directories)
    io.error(
      `The bind mounts were kept. To delete them, run "${formatUserCommand(`agent delete pvc -n ${handle.namespace} ${name}`)}".\n`,
    );
  if (kept.length === 0) return;
  const command = formatUserCommand(
    options.volumes ? `agent delete pvc -n ${handle.namespace} ${kept.join(" ")}` : "agent compose down -v",
  );
  io.error(
    `These volumes were kept${options.volumes ? ", because no enabled service uses them" : ""}: ${kept.join(", ")}. To delete them, run "${command}".\n`,
  );
}
