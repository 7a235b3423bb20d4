import { dumpYaml } from "#api/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatList } from "#cli/output/index.ts";
import { isProtectedRoute } from "#features/releases/api/index.ts";
import { convertProject, networkGrantsOf, objectsInApplyOrder, withDependencies } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { localFiles } from "./local-files.ts";
import { projectNamespaceOf, readProjectToPrint, progressReporters } from "./project.ts";

const syntax = defineCommand("convert [service...]", "print the Kubernetes objects that up would apply")
  .inherits(projectFlags)
  .connected()
  .outputs("yaml", "json")
  .examples("agent compose convert > shop.yaml");

type Options = OptionsOf<typeof syntax>;

export const composeConvertCommand = syntax.runs("non-destructive", composeConvert);

/** Does not need a cluster. */
async function composeConvert(io: Io, args: readonly string[], options: Options): Promise<void> {
  const loaded = await readProjectToPrint(io, options, args);
  const { project } = loaded;
  const namespace = projectNamespaceOf(options, project.name);
  const grants = networkGrantsOf(project);
  const labels = Object.fromEntries(grants.map((label) => [label, "true"]));
  const conversion = convertProject(loaded, localFiles, { namespace, namespaceLabels: labels });
  const { warn } = progressReporters(io, io);
  for (const warning of conversion.warnings) warn(warning);
  if (Object.values(project.services).some((service) => service.depends_on))
    warn("Kubernetes objects have no start order, so only agent compose up follows depends_on");
  const objects = [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace, ...(grants.length > 0 && { labels }) } },
    ...objectsInApplyOrder(conversion, args.length > 0 ? withDependencies(project, args) : undefined),
  ];
  for (const { metadata } of objects.filter(isProtectedRoute)) {
    warn(
      `the Ingress ${metadata.name} is protected only by annotations, which other Ingress controllers may ignore; ` +
        "on another cluster, set up its allow list or authentication before you apply it",
    );
  }
  io.out(options.output === "json" ? formatList(objects, "json") : objects.map((each) => dumpYaml(each)).join("---\n"));
}
