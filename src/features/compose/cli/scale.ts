import { executePlan } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { withDependencies } from "../api/index.ts";
import { projectFlags, riskFlag } from "./flags.ts";
import { planProjectDeployment, type ProjectDeployment } from "./prepare.ts";
import { readDeployableProject } from "./project.ts";
import { parseScales, withScales } from "./scales.ts";

const syntax = defineCommand("scale <assignment...>", "set the number of containers of services, as in web=3")
  .inherits(projectFlags)
  .connected()
  .option("--no-deps", "do not start dependencies")
  .with(riskFlag)
  .examples("agent compose scale web=3 worker=2");

type Options = OptionsOf<typeof syntax>;

export const composeScaleCommand = syntax.runs("destructive", composeScale);

async function composeScale(io: Io, args: readonly string[], options: Options): Promise<number> {
  const scales = parseScales(args);
  const named = [...scales.keys()];
  const read = await readDeployableProject(io, options, named);
  const loaded = withScales(read.loaded, scales);
  const services = options.deps ? withDependencies(loaded.project, named) : named;
  const intent = { services, unchanged: services.filter((name) => !scales.has(name)) };
  const finish: ProjectDeployment["finish"] = (conversion, deploy) => deploy(conversion).then(() => 0);
  return executePlan(io, options, (own) =>
    planProjectDeployment(own, { ...options, ...read, loaded, intent, waits: false, finish }),
  );
}
