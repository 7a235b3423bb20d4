import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { readReleaseSource } from "#features/releases/cli/index.ts";
import { up, withDependencies } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { lockProject, prepareProject } from "./prepare.ts";
import { connectToProject, readProject } from "./project.ts";
import { parseScales, withScales } from "./scales.ts";

const syntax = defineCommand("scale <assignment...>", "set the number of containers of services, as in web=3")
  .inherits(projectFlags)
  .connected()
  .option("--no-deps", "do not start dependencies")
  .examples("agent compose scale web=3 worker=2");

type Options = OptionsOf<typeof syntax>;

export const composeScaleCommand = syntax.runs("destructive", composeScale);

async function composeScale(io: Io, args: readonly string[], options: Options): Promise<void> {
  const scales = parseScales(args);
  const named = [...scales.keys()];
  const loaded = withScales(await readProject(io, options, named), scales);
  const services = options.deps ? withDependencies(loaded.project, named) : named;
  await using connection = await lockProject(await connectToProject(io, options, loaded.project.name), loaded);
  const conversion = await prepareProject(io, connection, loaded, services, {});
  const source = await readReleaseSource(loaded.directory);
  const unchanged = services.filter((name) => !scales.has(name));
  await connection.perform(`scaling ${named.join(", ")}`, (handle) =>
    up(handle, conversion, { services, unchanged, source }),
  );
}
