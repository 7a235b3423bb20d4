import { expect, test } from "bun:test";
import { Option } from "commander";
import { choicesByParser, normalizeArguments, oneOf } from "#cli/program/command.ts";
import { withGlobalFlagsLast } from "#cli/program/kubectl.ts";
import { createRootCommand, runProgram } from "#cli/program/root.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { commandsBelow, run, transcript, withFixedWidth, wordsOf } from "./harness.ts";

const { io, text } = bufferIo();
const allCommands = commandsBelow(await createProgram(io));

test("every example is a command line that its command accepts", async () => {
  for (const command of allCommands) command.outputHelp();
  const examples = [...text().matchAll(/\nExamples?:\n((?: {2}.*\n)+)/g)].flatMap(
    ([, lines = ""]) => lines.match(/(?<=[ /(]agent )(?:'[^'\n]*'|"[^"\n]*"|[^|&<>#)\n])+/g) ?? [],
  );
  expect(examples.length).toBeGreaterThan(allCommands.length);

  const rejected: string[] = [];
  for (const example of examples) {
    const own = bufferIo();
    const words = wordsOf(example);
    const program = await createProgram(own.io, words);
    for (const command of commandsBelow(program)) if (command.effect) command.action(() => undefined);
    if ((await runProgram(own.io, program, words)) !== 0) rejected.push(`${example}: ${own.errors()}`);
  }
  expect(rejected).toEqual([]);
});

test("every -o offers distinct, well-formed formats", () => {
  const offers = allCommands.flatMap((command) =>
    command.options.flatMap(({ short, parseArg }) => {
      const offered = short === "-o" && parseArg && choicesByParser.get(parseArg);
      return offered ? [{ path: command.path(), offered }] : [];
    }),
  );
  expect(offers).toContainEqual({ path: "agent reset", offered: ["table", "json", "yaml"] });
  for (const { path, offered } of offers)
    expect(offered, path).toEqual([...new Set(offered)].filter((each) => /^[a-z-]+=?$/.test(each)));
});

test("a command returns a plan only if it is declared with one", () => {
  const planning = allCommands.filter(({ returnsPlan }) => returnsPlan).map((each) => each.path());
  expect(planning).toContain("agent token delete");
  expect(planning).not.toContain("agent token list");
});

transcript("only an unsupported command line of kubectl gets the hint to use kubectl", async () => {
  const lines = [
    "kustomize",
    "-n shop get pods --color 'a b'",
    "get pods -o xml",
    "cluster-info a b",
    "get pods -o",
    "scale",
    "token list --color",
    "tokn",
  ];
  for (const line of lines) await run(line, { io: { toKubectlCommand: async (words) => ["kubectl", ...words] } });
  await run("kustomize", { io: { toKubectlCommand: undefined } });
});

const options = [
  "-o, --output <format>",
  "-w, --watch",
  "--no-wait",
  "--color",
  "--no-color",
  "-c, --cascade [mode]",
].map((flags) => new Option(flags));
options.push(new Option("--dry-run [mode]").preset("client"));

test.each([
  ["-o=json -c=orphan -x=1", "-ojson -corphan -x=1"],
  ["-w=true a -w=false", "--watch a"],
  ["--wait=true a --wait=false", "a --no-wait"],
  ["--color=true --color=false", "--color --no-color"],
  ["--cascade --dry-run a", "--cascade --dry-run=client a"],
  ["--watch=true -- --watch=true", "--watch -- --watch=true"],
])("kubectl's %s is parsed as %s", (line, expected) => {
  expect(normalizeArguments(line.split(" "), options).join(" ")).toBe(expected);
});

test.each([
  "-- -o=json",
  "--output=true",
  "--cascade=false",
  "--other=true",
  "a-o=json",
  "a--watch=true",
  "--watch=trueish",
])("%s is parsed as it is", (line) => {
  expect(normalizeArguments(line.split(" "), options).join(" ")).toBe(line);
});

test("only a choice that ends in = accepts more text", () => {
  const parse = oneOf("-o, --output <format>", ["json", "path="]);
  expect(["json", "path=.a"].map(parse)).toEqual(["json", "path=.a"]);
  expect(() => parse("jsonl")).toThrow('-o takes one of json, path=, not "jsonl"');
});

test.each([
  ["rollout -n shop status web", "rollout status web -n shop"],
  ["-nshop --context=prod -v=6 get pods -w a", "get pods -nshop --context=prod -v=6 -w a"],
  ["get --namespaces a pods", "get --namespaces a pods"],
  ["get --no-n a pods", "get --no-n a pods"],
  ["-n shop token list", "-n shop token list"],
  ["-n shop", "-n shop"],
])("the global flags of %s end up as in %s", (line, expected) => {
  expect(withGlobalFlagsLast(line.split(" ")).join(" ")).toBe(expected);
});

const show = defineCommand("show [name]", "print the flags")
  .usage("[NAME] [flags]")
  .hiddenOption("--secret")
  .option("-q", "only a short name")
  .option("--thirty-columns-wide <amount>", "fits")
  .option("--thirty-one-columns <quantity>", "does not fit")
  .dryRuns()
  .kubectlConnected()
  .examples("agent show agent a | agent show", "agents show")
  .runs("non-destructive", ({ out }, _name, flags) => out(`${JSON.stringify(flags)}\n`));
const exit = defineCommand("exit <code>", "exit")
  .needsLinux()
  .runs("non-destructive", (_io, code) => Number(code));
const groups = [
  { commands: [defineCommand("old", "a stable group").alias("o").subcommands([show, exit])] },
  {
    heading: "More:",
    commands: [
      defineCommand("new", "a new group").subcommands([exit]),
      { name: "exit", isHidden: true, load: async () => exit } as const,
    ],
  },
];

async function runTool(line: string, signal = new AbortController().signal) {
  const own = bufferIo({ signal });
  const words = wordsOf(line);
  const program = await createRootCommand(own.io, { name: "tool", description: "A tool.", groups }, words);
  const code = await runProgram(own.io, withFixedWidth(program), words);
  return { code, output: own.text() + own.errors(), loaded: commandsBelow(program).map((each) => each.name()) };
}

test.each([
  "",
  "help old",
  "new --help",
  "old show --help",
  "o show --secret --dry-run --as me --as-group a --as-group b",
  "old show --dry-run=maybe",
  "old help",
])("a program answers %j", async (line) => {
  const { code, output } = await runTool(line);
  expect(`${output}= ${code}`).toMatchSnapshot();
});

test.each(["-n new old show", "--namespace new old show", "-nnew old show", "--context=new old show", "help old show"])(
  "%s loads only its own commands",
  async (line) => {
    expect((await runTool(line)).loaded).toEqual(["old", "show"]);
  },
);

test.each([
  [0, 130],
  [1, 130],
  [2, 2],
])("after Ctrl-C, the exit code %d becomes %d", async (code, expected) => {
  expect((await runTool(`exit ${code}`, AbortSignal.abort())).code).toBe(expected);
});

test("a command that needs Linux points to Docker on other systems", async () => {
  using cleanup = new DisposableStack();
  cleanup.adopt(process.platform, (value) => void Object.defineProperty(process, "platform", { value }));
  Object.defineProperty(process, "platform", { value: "darwin" });
  expect(await runTool("exit 0")).toMatchObject({
    code: 1,
    output: 'error: "tool exit" needs Linux; here, "agent local create" starts a cluster in Docker\n',
  });
});
