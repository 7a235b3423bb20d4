/** Generates the reference pages from the declarations in the source code, so that they cannot drift apart. */
import type { Command, Option } from "commander";
import type { ProblemDefinition } from "#api/problems/index.ts";
import { flagGroups, type NodeFlag } from "#app/config/flags/index.ts";
import { flagGroupTitles } from "#cli/program/node-flags.ts";
import { processIo } from "#cli/system/process-io.ts";
import { kubunCrds } from "#cmd/agent/api-server.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { problemDefinitions } from "#cmd/agent/problems.ts";
import { nginxPrefix, routeAnnotations } from "#features/ingress/api/routing/index.ts";
import { platforms } from "#test/vm/platforms.ts";

/** The name in the `<!-- written by … -->` marker of each generated section. */
export const referenceGeneratorName = "scripts/reference.ts";

/** Returns the Markdown of each generated section, by the path of its page. */
export async function generateReference(): Promise<ReadonlyMap<string, string>> {
  return new Map([
    ["docs/getting-started/requirements.md", describePlatforms()],
    ["docs/reference/cli.md", describeCommands(await createProgram(processIo()))],
    ["docs/reference/configuration.md", describeNodeFlags()],
    ["docs/reference/kinds.md", describeKinds()],
    ["docs/reference/problems.md", describeProblems()],
    ["docs/reference/compatibility.md", describeNginxAnnotations()],
  ]);
}

const paragraphs = (parts: readonly string[]): string => parts.filter((part) => part !== "").join("\n\n");
const code = (text: string): string => `\`${text}\``;
const capitalize = (text: string): string => text.replace(/^(?!kubun)./, (first) => first.toUpperCase());

/** Escapes help text, which may contain `<placeholders>` and `*`, and links the pages that it names. */
const escape = (text: string): string =>
  text
    .replace(/[<*_]/g, "\\$&")
    .replace(/\s*\n\s*/g, " ")
    .replace(/\bdocs\/([\w-]+\/[\w-]+\.md(?:#[\w-]+)?)/g, "[$&](../$1)");

const nodeFlagRows = Object.values(flagGroups).flatMap((group) => Object.values<NodeFlag>(group));

function describeCommands(program: Command): string {
  const help = program.createHelp();
  const childrenOf = (command: Command): readonly Command[] =>
    help.visibleCommands(command).filter((child) => child.name() !== "help");
  const entriesOf = (command: Command, path: string): readonly (readonly [string, Command])[] => {
    const children = childrenOf(command);
    const below = children.flatMap((child) => entriesOf(child, `${path} ${child.name()}`));
    // `apply` and `compose` have subcommands, but also flags of their own.
    const isListed = children.length === 0 || (command !== program && command.options.some(isOwnFlag));
    return isListed ? [[path, command], ...below] : below;
  };
  const isNodeFlag = ({ flags }: Option) => nodeFlagRows.some(({ flag }) => flag === flags);
  const commands = entriesOf(program, program.name()).map(([path, command]) => {
    const options = help.visibleOptions(command).filter(({ long }) => long !== "--help");
    const startsNode = options.filter(isNodeFlag).length > 5;
    const own = options.filter((option) => !connectionFlags.has(option.long) && !(startsNode && isNodeFlag(option)));
    const usage = command.usage().replace("[options]", "[flags]");
    return paragraphs([
      `### ${path}`,
      usage === "[flags]" ? "" : code(`${path} ${usage}`),
      capitalize(escape(command.description())).replace(/\.?$/, "."),
      own.map((option) => `- ${code(option.flags)}: ${escape(help.optionDescription(option))}`).join("\n"),
      startsNode ? "It also accepts the [node flags](configuration.md)." : "",
    ]);
  });
  const groups = Map.groupBy(childrenOf(program), (command) => command.helpGroup());
  const index = [...groups].map(([heading, members]) => {
    const links = members.map((command) => {
      const [firstPath] = entriesOf(command, `${program.name()} ${command.name()}`)[0]!;
      return `[${command.name()}](#${firstPath.replaceAll(" ", "-")})`;
    });
    return `- **${heading}** ${links.join(", ")}`;
  });
  return paragraphs([index.join("\n"), ...commands]);
}

/** Most commands have these flags, which the page explains once. */
const connectionFlags = new Set<string | undefined>(["--kubeconfig", "--context", "--data-dir", "--namespace"]);

const isOwnFlag = ({ long }: Option): boolean => !connectionFlags.has(long);

function describeNodeFlags(): string {
  const describe = ({ flag, description, default: value }: NodeFlag) =>
    `- ${code(flag)}: ${escape(description)}${typeof value === "string" ? ` (default: ${code(value)})` : ""}`;
  const groups = Object.entries(flagGroups).map(([name, group]) => {
    const title = flagGroupTitles[name as keyof typeof flagGroups];
    return `## ${title}\n\n${Object.values<NodeFlag>(group).map(describe).join("\n")}`;
  });
  return paragraphs(groups);
}

function describeKinds(): string {
  const sorted = kubunCrds.toSorted((a, b) => a.spec.names.kind.localeCompare(b.spec.names.kind));
  const kinds = sorted.map(({ spec: { group, names, scope, versions } }) => {
    const { name: version, schema } = versions[0]!;
    const { description = "", properties } = schema!.openAPIV3Schema!;
    const fields = Object.entries(properties?.spec?.properties ?? {}).map(
      ([name, field]) => `- ${code(`spec.${name}`)}${field.description ? `: ${escape(field.description)}` : ""}`,
    );
    return paragraphs([
      `### ${names.kind}`,
      `${code(`${group}/${version}`)}, ${scope === "Cluster" ? "cluster-scoped" : "namespaced"}. ${escape(description)}`,
      fields.join("\n"),
    ]);
  });
  return paragraphs(kinds);
}

function describeProblems(): string {
  const definitions = Object.entries<ProblemDefinition>(problemDefinitions).toSorted(([a], [b]) => a.localeCompare(b));
  const problems = definitions.map(([name, { severity, what, remedy, dependsOn = [] }]) => {
    const causes = dependsOn.map((cause) => `[${cause}](#${cause.toLowerCase()})`).join(", ");
    return paragraphs([
      `## ${name}`,
      `**${capitalize(severity)}.** ${escape(what)}`,
      escape(remedy),
      causes && `If the same node also has one of these problems, fix that one first: ${causes}.`,
    ]);
  });
  return paragraphs(problems);
}

function describeNginxAnnotations(): string {
  const rows = routeAnnotations[nginxPrefix]!;
  const section = (title: string, isListed: (row: (typeof rows)[number]) => boolean) => {
    const items = rows.filter(isListed).map(({ names, note }) => {
      const sentence = note && `: ${capitalize(note).replace(/\.?$/, ".")}`;
      return `- ${names.map(code).join(", ")}${sentence}`;
    });
    return `## ${title}\n\n${items.join("\n")}`;
  };
  return paragraphs([
    section("Supported, and fail closed", ({ outcome, protects }) => outcome === "honored" && Boolean(protects)),
    section("Supported", ({ outcome, protects }) => outcome === "honored" && !protects),
    section("Rejected", ({ outcome }) => outcome === "refused"),
    section("Ignored", ({ outcome }) => outcome === "ignored"),
  ]);
}

function describePlatforms(): string {
  const rows = platforms.map(({ title, refusal, warnings = [] }) => {
    const works = warnings.length === 0 ? "works" : `works, and warns of ${warnings.map(code).join(" and ")}`;
    return `| ${title} | ${refusal === undefined ? works : "the check fails"} |`;
  });
  return ["| Debian 13 on x86-64 | result |", "| --- | --- |", ...rows].join("\n");
}
