import { resolve } from "node:path";
import { defineCommand, type Io, type OptionsOf, type Plan, UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import { hiddenValue } from "#features/releases/api/index.ts";
import { changeStoredVariables, readEnvFile, readStoredVariables, selectsProject } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { formatListing, listingFlags } from "./listing.ts";
import { projectFiles } from "./local-files.ts";
import { connectToProject, describeTarget, projectNameOf } from "./project.ts";

const setSyntax = defineCommand(
  "set [variable...]",
  "store variables for the next up",
  "Store variables, each as NAME=VALUE. The value of a NAME alone is read from standard input, which keeps it out of " +
    "the shell history. Stored variables override .env, and your shell overrides them.",
)
  .inherits(projectFlags)
  .connected()
  .option("--from-env-file <file>", "store all variables from this file, or - for standard input")
  .examples(
    "agent compose env set --from-env-file .env",
    "agent compose env set LOG_LEVEL=debug",
    "agent compose env set API_KEY < key.txt",
  );

const unsetSyntax = defineCommand("unset <name...>", "remove stored variables")
  .inherits(projectFlags)
  .connected()
  .examples("agent compose env unset LOG_LEVEL");

const listSyntax = defineCommand("list", "list the stored variables")
  .inherits(projectFlags)
  .connected()
  .option("--show-values", "also print the values")
  .with(listingFlags)
  .examples("agent compose env list", "agent compose -p staging env list --show-values -o json");

export const composeEnvSetCommand = setSyntax.plans(composeEnvSet);
export const composeEnvUnsetCommand = unsetSyntax.plans(composeEnvUnset);
export const composeEnvListCommand = listSyntax.runs("non-destructive", composeEnvList);

const nextStep = () => `To apply the change, run "${formatUserCommand("agent compose up -d")}".\n`;

async function composeEnvSet(io: Io, args: readonly string[], options: OptionsOf<typeof setSyntax>): Promise<Plan> {
  const { fromEnvFile } = options;
  if (!io.canAsk && args.filter((each) => !each.includes("=")).length + Number(fromEnvFile === "-") > 1)
    throw new UsageError("standard input can provide only one value; write the other variables as NAME=VALUE");
  const connection = await connectToProject(io, options, projectNameOf(options));
  const values = new Map<string, string>();
  for (const [name, value] of fromEnvFile === undefined
    ? []
    : readEnvFile(projectFiles, resolve(fromEnvFile), process.env)) {
    if (selectsProject(name))
      connection.handle.warn(
        `${name} is not stored, because it selects the project or its services; other users must set it too`,
      );
    else values.set(name, value);
  }
  for (const each of args) {
    const [, name = "", value] = /^([^=]*)(?:=(.*))?$/s.exec(each)!;
    values.set(name, value ?? (await readValue(io, name)));
  }
  if (values.size === 0)
    throw new UsageError("there is nothing to store; pass NAME=VALUE, or a file with --from-env-file");
  const variables = [...values.keys()];
  const subject = `${variables.join(", ")} for ${describeTarget(connection)}`;
  return {
    interaction: "quiet",
    describe: () => ({ text: `This stores ${subject}, replacing any earlier value.\n`, data: { variables } }),
    async apply(print) {
      await changeStoredVariables(connection.handle, Object.fromEntries(values));
      print({ text: `Stored ${subject}.\n${nextStep()}`, data: { variables } });
    },
  };
}

async function readValue(io: Io, name: string): Promise<string> {
  const value = io.canAsk
    ? await io.ask(`Value of ${name} (hidden): `, { isSecret: true })
    : (await io.readStdin()).replace(/\r?\n$/, "");
  if (value === "")
    throw new UsageError(`standard input has no value for ${name}; to store an empty value, write ${name}=`);
  return value;
}

async function composeEnvUnset(
  io: Io,
  names: readonly string[],
  options: OptionsOf<typeof unsetSyntax>,
): Promise<Plan> {
  const connection = await connectToProject(io, options, projectNameOf(options));
  const { handle } = connection;
  const stored = await readStoredVariables(handle);
  const { found = [], missing } = Object.groupBy(names, (name) => (Object.hasOwn(stored, name) ? "found" : "missing"));
  if (missing) handle.warn(`the project ${handle.project} has no stored variable ${missing.join(", ")}`);
  const subject = `${found.join(", ") || "nothing"} from ${describeTarget(connection)}`;
  const data = { variables: found };
  return {
    interaction: "quiet",
    describe: () => ({ text: `This removes ${subject}.\n`, data }),
    async apply(print) {
      if (found.length === 0) return print({ text: "", data });
      await changeStoredVariables(handle, Object.fromEntries(found.map((name) => [name, null])));
      print({ text: `Removed ${subject}.\n${nextStep()}`, data });
    },
  };
}

async function composeEnvList(io: Io, options: OptionsOf<typeof listSyntax>): Promise<void> {
  const { handle } = await connectToProject(io, options, projectNameOf(options));
  const stored = await readStoredVariables(handle);
  const rows = Object.keys(stored)
    .sort()
    .map((name) => ({ name, value: options.showValues ? stored[name] : hiddenValue }));
  io.out(formatListing(rows, { NAME: "name", VALUE: "value" }, options));
}
