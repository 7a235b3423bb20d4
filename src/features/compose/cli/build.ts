import { ensureNamespace } from "#api/client/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { type BuildFlags, buildServices } from "./build-image.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, readProject } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("build [service...]", "build images with Docker or Podman, and load them")
  .inherits(projectFlags)
  .connected()
  .option("--no-cache", "do not use the build cache")
  .option("--pull", "always pull newer base images")
  .repeatable("--build-arg <name=value>", "set a build-time variable; repeatable")
  .option("-q, --quiet", "do not print the builder's progress")
  .with(
    unsupportedFlags({
      "--builder <name>": "set KUBUN_BUILDER or BUILDX_BUILDER",
      "--with-dependencies": "name the services, or none to build all",
      "--ssh <agent>": "set build.ssh in the Compose file",
      "--push | --check | --print | --provenance <mode> | --sbom <mode> | -m, --memory <bytes>":
        'run the builder yourself, and then "agent image load"',
    }),
  )
  .examples("agent compose build", "KUBUN_BUILDER=podman agent compose build web");

type Options = OptionsOf<typeof syntax, keyof BuildFlags>;

export const composeBuildCommand = syntax.runs("non-destructive", composeBuild);

async function composeBuild(io: Io, args: readonly string[], options: Options): Promise<void> {
  const loaded = await readProject(io, options, args);
  const { services, name: project } = loaded.project;
  const connection = await connectToProject(io, options, project);
  const names = (args.length > 0 ? args : Object.keys(services)).filter((name) => services[name]!.build);
  if (names.length === 0) return connection.handle.warn("no service has a build section");
  await ensureNamespace(connection.handle);
  await buildServices(io, connection, loaded, names, options);
}
