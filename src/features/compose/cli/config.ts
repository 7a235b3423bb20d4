import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatData } from "#cli/output/index.ts";
import { serviceImageOf, type Project, withDependencies } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { readProjectToPrint, progressReporters } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("config [service...]", "print the merged project with variables resolved")
  .inherits(projectFlags)
  .connected()
  .option("-q, --quiet", "only validate the files")
  .option("--services", "print only the service names")
  .option("--volumes", "print only the volume names")
  .option("--images", "print only the image names")
  .choice("--format <format>", "yaml or json", ["yaml", "json"])
  .outputs("yaml", "json")
  .with(
    unsupportedFlags({
      "--profiles | --networks | --models | --variables | --environment | --hash <services>":
        "read the output of -o json",
      "--no-interpolate | --no-normalize | --no-consistency | --no-path-resolution | --no-env-resolution":
        'use "docker compose config"',
      "--resolve-image-digests | --lock-image-digests": 'use "agent compose pull", which pins the digests',
    }),
  )
  .examples("agent compose config", "agent compose config --services");

type Options = OptionsOf<typeof syntax>;

export const composeConfigCommand = syntax.runs("non-destructive", composeConfig);

async function composeConfig(io: Io, args: readonly string[], options: Options): Promise<void> {
  const { project: whole, warnings } = await readProjectToPrint(io, options, args);
  for (const warning of warnings) progressReporters(io, io).warn(warning);
  const names = args.length > 0 ? withDependencies(whole, args) : Object.keys(whole.services);
  const project: Project = {
    ...whole,
    services: Object.fromEntries(names.map((name) => [name, whole.services[name]!])),
  };
  const lines = (texts: readonly string[]) => io.out(texts.map((text) => `${text}\n`).join(""));
  if (options.quiet) return;
  if (options.services) return lines(names);
  if (options.volumes) return lines(Object.keys(project.volumes ?? {}));
  if (options.images)
    return lines(names.map((name) => serviceImageOf({ project, name, service: project.services[name]! })));
  // The output is itself a Compose file, so escape dollar signs.
  const escaped: unknown = JSON.parse(JSON.stringify(project), (_key, value: unknown) =>
    typeof value === "string" ? value.replaceAll("$", "$$$$") : value,
  );
  io.out(formatData(escaped, options.output ?? options.format ?? "yaml"));
}
