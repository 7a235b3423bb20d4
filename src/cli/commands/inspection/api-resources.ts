import type { DiscoveredResource } from "#api/client/index.ts";
import { groupVersion } from "#api/index.ts";
import { parseList } from "../../arguments/lists.ts";
import { preferredVersions, resourceName } from "../../connection/discovery.ts";
import { openSession } from "../../connection/session.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("api-resources", "list the resource types that the cluster serves")
  .option("--api-group <group>", "only resources in this API group")
  .option("--namespaced", "only namespaced resources")
  .option("--no-namespaced", "only cluster-scoped resources")
  .repeatable("--verbs <verbs>", "only resources that support all of these comma-separated verbs")
  .choice("--sort-by <column>", "name or kind (default: group, then name)", ["name", "kind"])
  .option("--no-headers", "do not print column headers")
  .outputs("wide", "json", "yaml", "name")
  .kubectlConnected()
  .examples("agent api-resources --api-group apps", "agent api-resources --namespaced=false -o name");

type Options = OptionsOf<typeof syntax>;

export const apiResourcesCommand = syntax.runs("non-destructive", listResources);

async function listResources(io: Io, options: Options): Promise<void> {
  const { entries } = await (await openSession(io, options)).catalogue();
  const resources = select(preferredVersions(entries), options);
  const { output } = options;
  if (isDataFormat(output)) {
    const list = {
      kind: "APIResourceList",
      apiVersion: "v1",
      groupVersion: "",
      resources: resources.map(toApiResource),
    };
    io.out(formatData(list, output));
  } else if (output === "name") {
    io.out(resources.map((resource) => `${resourceName(resource)}\n`).join(""));
  } else {
    const head = ["NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND", "VERBS", "CATEGORIES"];
    const rows = resources.map(({ plural, shortNames, group, version, namespaced, kind, verbs, categories }) =>
      [plural, shortNames, groupVersion({ group, version }), namespaced, kind, verbs, categories].map(String),
    );
    io.out(formatTable(output === "wide" ? head : head.slice(0, 5), rows, { showHead: options.headers }));
  }
}

function select(resources: readonly DiscoveredResource[], options: Options): readonly DiscoveredResource[] {
  const { apiGroup, namespaced, sortBy } = options;
  const verbs = parseList(options.verbs);
  const keyOf = ({ group, plural, kind }: DiscoveredResource) =>
    `${{ name: plural, kind, group }[sortBy ?? "group"]} ${plural}`;
  return resources
    .filter((each) => each.verbs.length > 0 && verbs.every((verb) => each.verbs.includes(verb)))
    .filter((each) => each.group === (apiGroup ?? each.group) && each.namespaced === (namespaced ?? each.namespaced))
    .toSorted((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)));
}

function toApiResource({ plural, singular, namespaced, group, version, kind, ...lists }: DiscoveredResource) {
  const { verbs, shortNames, categories } = lists;
  return {
    name: plural,
    singularName: singular,
    namespaced,
    ...(group !== "" && { group }),
    version,
    kind,
    verbs,
    ...(shortNames.length > 0 && { shortNames }),
    ...(categories.length > 0 && { categories }),
  };
}
