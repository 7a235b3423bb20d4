/** Lists the names in kubun's public interface. The list is checked in, so that a change to it shows in review. */
import { readFileSync } from "node:fs";
import { relative } from "node:path";
import { type Command, Option } from "commander";
import { rolloutAnnotations } from "#api/kinds/apps/v1/rollout-annotations.ts";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import { loadedImagesRoutes } from "#apiserver/handlers/loaded-images.ts";
import { dataPaths } from "#app/config/data-directory/paths.ts";
import { flagGroups, type NodeFlag } from "#app/config/flags/index.ts";
import { processIo } from "#cli/system/process-io.ts";
import { clusterRoutes } from "#cluster/api/routes.ts";
import { kubunCrds } from "#cmd/agent/api-server.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { problemDefinitions } from "#cmd/agent/problems.ts";
import {
  classAnnotations,
  kubunAnnotationPrefix,
  nginxPrefix,
  routeAnnotations,
} from "#features/ingress/api/routing/annotations/tables.ts";
import { monitoringRoutes } from "#features/monitoring/apiserver/index.ts";
import { formatVersions } from "#lib/base/index.ts";
import { findDocumentedNames } from "./documented-names.ts";
import { readReleasedNames } from "./released-names.ts";
import { scanSourceNames } from "./source-names.ts";

export const publicNamesPath = "docs/reference/public-names.txt";

/** Returns sorted lines of the form `CATEGORY NAME`. */
export async function listPublicNames(): Promise<readonly string[]> {
  const kinds = kubunCrds.map(({ spec }) => spec).filter(({ group }) => group.endsWith("kubun.dev"));
  const proxyAnnotations = [
    ...routeAnnotations[kubunAnnotationPrefix]!,
    ...classAnnotations[kubunAnnotationPrefix]!,
  ].flatMap(({ names }) => names);
  const declared = {
    api: kinds.flatMap(({ names, versions }) => schemaFields(versions[0]!.schema!.openAPIV3Schema!, names.kind)),
    cli: commandsAndFlags(await createProgram(processIo()), "agent"),
    config: nodeOptions.map((option) => option.attributeName()),
    file: dataFiles(),
    "foreign-key": routeAnnotations[nginxPrefix]!.filter(({ outcome }) => outcome === "honored")
      .flatMap(({ names }) => names)
      .map((name) => nginxPrefix + name),
    format: Object.keys(formatVersions),
    http: [...clusterRoutes, ...loadedImagesRoutes, ...monitoringRoutes],
    "install.sh": readFileSync("scripts/install.sh", "utf8").match(/(?<=^\t+|\| )--[a-z][\w-]+(?=\)| \|)/gm)!,
    key: [...rolloutAnnotations, ...proxyAnnotations.map((name) => kubunAnnotationPrefix + name)],
    problem: Object.keys(problemDefinitions),
  };
  const lines = Object.entries(declared).flatMap(([category, names]) => names.map((name) => `${category} ${name}`));
  return [...new Set([...lines, ...scanSourceNames(), ...findDocumentedNames(readReleasedNames().names)])].sort();
}

const nodeOptions = Object.values(flagGroups).flatMap((group) =>
  Object.values<NodeFlag>(group).map(({ flag }) => new Option(flag)),
);

function schemaFields(schema: JSONSchemaProps, path: string): readonly string[] {
  const element = schema.items ?? schema.additionalProperties;
  if (typeof element === "object") return schemaFields(element as JSONSchemaProps, path);
  return [
    path,
    ...(schema.enum ?? []).map((value) => `${path}=${String(value)}`),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, field]) => schemaFields(field, `${path}.${name}`)),
  ];
}

function commandsAndFlags(command: Command, path: string): readonly string[] {
  // Rare node flags are hidden from `--help`, but documented.
  const isPublic = ({ hidden, flags }: Option) => !hidden || nodeOptions.some((option) => option.flags === flags);
  const children = command.createHelp().visibleCommands(command);
  return [
    path,
    ...command.aliases().map((alias) => path.replace(/\S+$/, alias)),
    ...command.options.filter(isPublic).map(({ long, short }) => [path, long, short].filter(Boolean).join(" ")),
    ...children.flatMap((child) => commandsAndFlags(child, `${path} ${child.name()}`)),
  ];
}

/** `dataPaths` declares the top level. Components name the files below it, which only the reference lists together. */
function dataFiles(): readonly string[] {
  const documented = readFileSync("docs/reference/data-directory.md", "utf8").match(
    /(?<=^\|[^|]* `)[\w/][^`]*?(?=\/?`)/gm,
  )!;
  return [...Object.values(dataPaths("/")).map((path) => relative("/", path)), ...documented].filter(Boolean);
}
