import { expect, test } from "bun:test";
import { createProgram } from "#cmd/agent/commands.ts";
import { bufferIo } from "../terminal/test-io.ts";

async function helpFor(...words: string[]): Promise<string> {
  let command = await createProgram(bufferIo().io, words);
  for (const word of words) command = command.commands.find((each) => each.name() === word) as typeof command;
  return command.helpInformation();
}

/** Returns the matches of `term` in the first section of the help text that has any. */
const firstSection = (help: string, term: RegExp): string[] =>
  help
    .split("\n\n")
    .map((section) => section.match(term))
    .find(Boolean) ?? [];

test("agent --help lists the common commands first", async () => {
  const commands = firstSection(await helpFor(), /(?<=^ {2})[a-z]+/gm);
  expect(commands.join(" ")).toBe("up join compose deploy status apply get logs exec dashboard");
});

test.each([
  ["up", 12, "--tls-san"],
  ["join", 14, "--token"],
])("agent %s --help lists %d common flags first", async (name, count, flag) => {
  const flags = firstSection(await helpFor(name), /(?<=^ {2})-[\w-]+/gm);
  expect(flags).toEqual(expect.arrayContaining(["--config", "--data-dir", "--advertise", flag]));
  expect(flags).toHaveLength(count);
});
