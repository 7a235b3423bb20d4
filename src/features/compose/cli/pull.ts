import { ensureNamespace } from "#api/client/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { ImagePins } from "#features/releases/api/index.ts";
import { pullProjectImages, releaseContextOf, serviceImageOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, readProject } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";
import { buildingServiceOf } from "./build-image.ts";

const syntax = defineCommand("pull [service...]", "pull newer images for the next up")
  .inherits(projectFlags)
  .connected()
  .option("-q, --quiet", "do not print progress")
  .with(
    unsupportedFlags({
      "--ignore-buildable": "omit it, because services with a build section are always skipped",
      "--ignore-pull-failures": "ignore the exit code, because the other images are pulled anyway",
      "--include-deps": "name the services, or none to pull all",
      "--policy <policy>": 'omit it, because "agent compose up" pulls missing images',
    }),
  )
  .examples("agent compose pull && agent compose up -d");

type Options = OptionsOf<typeof syntax>;

export const composePullCommand = syntax.runs("non-destructive", composePull);

async function composePull(io: Io, args: readonly string[], options: Options): Promise<void> {
  const { project, withAllProfiles } = await readProject(io, options, args);
  const connection = await connectToProject(
    io,
    options.quiet ? { ...options, progress: "quiet" } : options,
    project.name,
  );
  await ensureNamespace(connection.handle);
  await using locked = await connection.lock();
  const { handle, perform } = locked;
  const images = await ImagePins.read(releaseContextOf(handle));
  const services = (args.length > 0 ? args : Object.keys(project.services)).map((name) => ({
    project,
    name,
    service: project.services[name]!,
  }));
  const isOwn = (each: (typeof services)[number]) =>
    buildingServiceOf(withAllProfiles, serviceImageOf(each)) !== undefined ||
    each.service.pull_policy === "never" ||
    !images.isPullable(serviceImageOf(each));
  for (const image of new Set(services.filter(isOwn).map(serviceImageOf))) handle.report(`image ${image}`, "Skipped");
  await perform("pulling", (own) =>
    pullProjectImages(own, services.filter((each) => !isOwn(each)).map(serviceImageOf)),
  );
}
