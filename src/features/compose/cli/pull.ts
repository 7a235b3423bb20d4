import { ensureNamespace } from "#api/client/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { pullProjectImages, readProjectPins, serviceImageOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, readProject } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";
import { isRegistryImage } from "./build-image.ts";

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
  const loaded = await readProject(io, options, args);
  const { project } = loaded;
  const connection = await connectToProject(
    io,
    options.quiet ? { ...options, progress: "quiet" } : options,
    project.name,
  );
  await ensureNamespace(connection.handle);
  const { handle, perform } = connection;
  const images = await readProjectPins(handle, loaded.withAllProfiles);
  const services = (args.length > 0 ? args : Object.keys(project.services)).map((name) => ({
    project,
    name,
    service: project.services[name]!,
  }));
  const isOwn = (each: (typeof services)[number]) =>
    each.service.pull_policy === "never" || !isRegistryImage(loaded, images, serviceImageOf(each));
  for (const image of new Set(services.filter(isOwn).map(serviceImageOf))) handle.report(`image ${image}`, "Skipped");
  await perform("pulling", (own) =>
    pullProjectImages(own, services.filter((each) => !isOwn(each)).map(serviceImageOf)),
  );
}
