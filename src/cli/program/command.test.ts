import { describe, expect, test } from "bun:test";
import { createProgram } from "#cmd/agent/commands.ts";
import { bufferIo } from "../terminal/test-io.ts";
import { AgentCommand } from "./command.ts";

/** Returns the arguments and flags that the command receives. */
async function parse(line: string): Promise<{ readonly words: readonly string[]; readonly options: object }> {
  const { io } = bufferIo();
  const argv = line.split(" ");
  const program = await createProgram(io, argv);
  let seen: { words: readonly string[]; options: object } | undefined;
  for (const command of allCommands(program)) {
    if (command === program) continue;
    command.action(() => {
      seen = { words: command.args, options: command.flags() };
    });
  }
  await program.parseAsync(argv, { from: "user" });
  if (!seen) throw new Error(`nothing ran for ${line}`);
  return seen;
}

function allCommands(command: AgentCommand): readonly AgentCommand[] {
  return [command, ...(command.commands as AgentCommand[]).flatMap(allCommands)];
}

describe("kubectl-style arguments", () => {
  const cases: readonly (readonly [string, object])[] = [
    ["get pods -o json", { output: "json" }],
    ["get pods -o=json", { output: "json" }],
    ["get pods -ojson", { output: "json" }],
    ["get pods --output=json", { output: "json" }],
    ["-n kube-system get pods", { namespace: "kube-system" }],
    ["-n kube-system get pods -n default", { namespace: "default" }],
    ["get pods -n=kube-system -l=app=web", { namespace: "kube-system", selector: "app=web" }],
    ["get pods -l app=web,tier!=back -A", { selector: "app=web,tier!=back", allNamespaces: true }],
    ["get pods --watch=true", { watch: true }],
    ["get pods --watch=false", {}],
    ["get pods --no-headers", { headers: false }],
    ["get pods --no-headers=true", { headers: false }],
    ["delete pod x --wait=false", { wait: false }],
    ["delete pod x --wait=true", { wait: true }],
    ["delete pod x --grace-period=-1", { gracePeriod: "-1" }],
    ["delete --dry-run pod x", { dryRun: "client" }],
    ["delete pod x --dry-run=client", { dryRun: "client" }],
    ["apply -f a.yaml -f - --dry-run", { filename: ["a.yaml", "-"], dryRun: "client" }],
    ["apply -f=a.yaml", { filename: ["a.yaml"] }],
    ["logs -f web-1 --tail=20", { follow: true, tail: "20" }],
    ["rollout status deploy/web -w=false", { watch: false }],
    ["exec -it web-1 -c side -- sh -c ls", { stdin: true, tty: true, container: "side" }],
  ];
  for (const [line, options] of cases) {
    test(`parses ${line}`, async () => {
      const seen = (await parse(line)).options;
      const defaults: Record<string, unknown> = {
        filename: [],
        labelColumns: [],
        headers: true,
        wait: true,
        watch: true,
      };
      const unsaid = Object.entries(defaults).filter(
        ([name, value]) => !(name in options) && JSON.stringify((seen as never)[name]) === JSON.stringify(value),
      );
      expect(
        Object.fromEntries(Object.entries(seen).filter(([name]) => !unsaid.some(([each]) => each === name))),
      ).toEqual(options);
    });
  }

  test("words after -- belong to the remote command, even if they look like flags", async () => {
    expect((await parse("exec web-1 -- ls -o=json --wait=false")).words).toEqual([
      "web-1",
      "ls",
      "-o=json",
      "--wait=false",
    ]);
  });

  test("the error for a wrong value lists the accepted ones", async () => {
    await expect(parse("get pods -o xml")).rejects.toThrow(
      '-o takes one of table, wide, json, yaml, name, jsonpath, jsonpath=, jsonpath-file=, jsonpath-as-json=, go-template, go-template=, go-template-file=, template, template=, custom-columns=, custom-columns-file=, not "xml"',
    );
    await expect(parse("delete pod x --dry-run=maybe")).rejects.toThrow("none, client, server");
  });
});

const { io, text } = bufferIo();
const program = await createProgram(io);

describe("the CLI", () => {
  const visible = allCommands(program).filter(
    (command) => command.parent?.createHelp().visibleCommands(command.parent).includes(command) ?? true,
  );

  test("every command has a one-line summary and an example", () => {
    for (const command of visible.filter((each) => each !== program)) {
      expect({ name: command.path(), fits: command.summary().length > 0 && command.summary().length <= 54 }).toEqual({
        name: command.path(),
        fits: true,
      });
      if (command.commands.length > 0) continue;
      const before = text().length;
      command.outputHelp();
      expect({ name: command.path(), help: text().slice(before) }).toEqual({
        name: command.path(),
        help: expect.stringContaining(`agent ${command.path().split(" ").slice(1).join(" ")}`),
      });
      expect(text().slice(before)).toMatch(/\nExamples?:\n/);
    }
  });

  test("each short or long flag is defined once in a command", () => {
    for (const command of visible) {
      const flags = command.options.flatMap((option) => [option.short, option.long]).filter((flag) => flag);
      expect({ command: command.path(), twice: flags.filter((flag, at) => flags.indexOf(flag) !== at) }).toEqual({
        command: command.path(),
        twice: [],
      });
    }
  });
});

describe("lazy loading", () => {
  const loadedBy = async (line: string) => {
    const program = await createProgram(bufferIo().io, line.split(" "));
    return allCommands(program).map((command) => command.path());
  };

  test.each([
    ["get pods", ["agent", "agent get"]],
    ["-n get describe pods", ["agent", "agent describe"]],
    ["-nshop --context=prod get pods", ["agent", "agent get"]],
    ["help get", ["agent", "agent get"]],
    ["compose -f up down", ["agent", "agent compose", "agent compose down"]],
    ["sim --help", ["agent", "agent sim", "agent sim run"]],
  ])("%s loads no other command", async (line, expected) => {
    expect(await loadedBy(line)).toEqual(expected);
  });

  test.each(["--help", "--help get", "help", "gte pods"])("%s loads all commands, but no subcommand", async (line) => {
    const loaded = await loadedBy(line);
    expect(loaded).toEqual(expect.arrayContaining(["agent up", "agent get", "agent bench"]));
    expect(loaded).not.toContain("agent bench api");
  });

  test("every command is listed under its own name", async () => {
    const commands = allCommands(await createProgram(bufferIo().io));
    for (const command of commands.filter((each) => each.commands.length === 0)) {
      const words = command.path().split(" ").slice(1);
      expect(await loadedBy(words.join(" "))).toHaveLength(words.length + 1);
    }
  });
});

test("join accepts --external-ips, because each server reads the flag for itself", async () => {
  const { options } = await parse("join m1 --external-ips 203.0.113.0/24");
  expect(options).toMatchObject({ externalIps: ["203.0.113.0/24"] });
});
