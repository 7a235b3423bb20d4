import { expect, expectTypeOf, test } from "bun:test";
import { bufferIo } from "../terminal/test-io.ts";
import { createRootCommand, runProgram } from "./root.ts";
import { defineCommand, defineFlags, type OptionsOf } from "./syntax.ts";

const syntax = defineCommand("move <claim> [node] [more...]", "move a volume")
  .option("--grace-period <seconds>", "time for a graceful end")
  .option("--no-wait", "return at once")
  .with(defineFlags().repeatable("-e, --env <name=value>", "variable"))
  .choice("--mode <mode>", "copy or link", ["copy", "link"]);

type Options = OptionsOf<typeof syntax>;

test("an action receives its arguments and flags with the declared types, and returns the exit code", async () => {
  const received: unknown[] = [];
  const command = syntax.runs("non-destructive", (_io, claim, node, more, options) => {
    expectTypeOf([claim, node, more] as const).toEqualTypeOf<readonly [string, string | undefined, string[]]>();
    expectTypeOf(options.gracePeriod).toEqualTypeOf<string | undefined>();
    expectTypeOf(options.wait).toEqualTypeOf<boolean>();
    expectTypeOf(options.env).toEqualTypeOf<readonly string[]>();
    expectTypeOf(options.mode).toEqualTypeOf<"copy" | "link" | undefined>();
    received.push(claim, node, more, options);
    return 3;
  });
  const { io } = bufferIo();
  const words = ["move", "data", "--mode", "link"];
  const program = await createRootCommand(
    io,
    { name: "agent", description: "", groups: [{ commands: [command] }] },
    words,
  );
  expect(await runProgram(io, program, words)).toBe(3);
  expect(received).toEqual(["data", undefined, [], { wait: true, env: [], mode: "link" }]);
});

// The compiler checks the following lines.
expectTypeOf<keyof Options>().toEqualTypeOf<"gracePeriod" | "wait" | "env" | "mode">();
// @ts-expect-error A flag that is forwarded to a helper must be declared.
expectTypeOf<OptionsOf<typeof syntax, "selector">>();
