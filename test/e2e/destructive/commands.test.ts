/**
 * Proves for every destructive command that a dry run or a refusal changes nothing, and that consent does. The nodes
 * are real. The commands run in this process, which plays the terminal and sees their requests.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { AgentCommand } from "#cli/program/command.ts";
import { isKubectlCommand } from "#cli/program/kubectl.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { cannotRun } from "../../support/skip.ts";
import { skipReason } from "../harness.ts";
import { Fixture } from "./fixture.ts";
import { scenarios } from "./scenarios.ts";

const descendantsOf = (parent: AgentCommand): readonly AgentCommand[] =>
  parent.commands.filter((each) => each instanceof AgentCommand).flatMap((each) => [each, ...descendantsOf(each)]);
const nameOf = (command: AgentCommand) => command.path().replace("agent ", "");
const accepts = (command: AgentCommand | undefined, flag: string) => command?.options.some(({ long }) => long === flag);

const commands = descendantsOf(await createProgram(bufferIo().io));
const destructive = commands.filter(({ effect }) => effect === "destructive");
const commandOf = (line: string) => destructive.findLast((each) => `${line} `.startsWith(`${nameOf(each)} `));

describe("the command list", () => {
  test("has a scenario for each destructive command with a dry run or a question", () => {
    const guarded = destructive.filter((each) => accepts(each, "--dry-run") || accepts(each, "--yes"));
    const covered = scenarios.map(({ line }) => commandOf(line)?.path() ?? `not destructive: ${line}`);
    expect(new Set(covered)).toEqual(new Set(guarded.map((each) => each.path())));
  });

  test("has plans, except where a command follows the conventions of kubectl or Docker", () => {
    const others = destructive.filter(({ returnsPlan }) => !returnsPlan).map(nameOf);
    expect(others.filter((name) => !isKubectlCommand(name.split(" ")))).toEqual([
      ...["up", "down", "kill", "rm", "scale", "run", "cp"].map((name) => `compose ${name}`),
      "deploy",
      "image save",
    ]);
  });

  test("calls no command non-destructive whose name or flags suggest otherwise", () => {
    const verbs = /^(delete|remove|rm|prune|revoke|reset|rotate|unset|rollback|replace)/;
    const suspects = commands.filter(
      (each) => verbs.test(each.name()) || accepts(each, "--yes") || accepts(each, "--force"),
    );
    expect(suspects.filter(({ effect }) => effect === "non-destructive").map(nameOf)).toEqual([]);
  });
});

describe.skipIf(cannotRun(skipReason))("only consent lets a command change something", () => {
  let fixture: Fixture;
  beforeAll(async () => {
    fixture = new Fixture();
    await fixture.start();
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  test.each([...scenarios])("agent $line", async ({ line, asks, prepare, observe, plan, result }) => {
    const command = commandOf(line);
    await prepare?.(fixture);
    const before = { target: await observe(fixture), userFiles: fixture.userFiles(), writes: [] as string[] };
    // Flags come first, because `compose run` passes later ones to the container.
    const withFlags = (flags: string) => line.replace(command ? nameOf(command) : "", `$& ${flags}`);
    async function runWithoutEffect(flags: string, answer?: string) {
      const { writes, ...outcome } = await fixture.run(withFlags(flags), answer);
      expect({ target: await observe(fixture), userFiles: fixture.userFiles(), writes }).toEqual(before);
      return outcome;
    }

    if (accepts(command, "--dry-run")) {
      const dryRun = await runWithoutEffect("--dry-run", "y");
      expect(dryRun).toMatchObject({ code: 0, questions: 0, stdout: expect.stringMatching(plan ?? /./) });
    }
    if (isKubectlCommand(line.split(" ")))
      expect(await runWithoutEffect("--dry-run=server")).toMatchObject({ code: 0 });
    if (command?.returnsPlan) {
      const { stdout } = await runWithoutEffect("--dry-run --yes -o json");
      expect(JSON.parse(stdout)).not.toBeEmpty();
    }
    if (asks) {
      expect(await runWithoutEffect("")).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") });
      expect(await runWithoutEffect("", "n")).toMatchObject({ code: 1, questions: 1 });
    }

    const consented = await fixture.run(withFlags(command?.returnsPlan ? "-o json" : ""), asks && "y");
    expect(consented.code, consented.stderr).toBe(0);
    if (command?.returnsPlan)
      expect(JSON.parse(consented.stdout)).toMatchObject(result ?? { result: "is not declared" });
    expect(await observe(fixture)).not.toEqual(before.target);
  });
});
