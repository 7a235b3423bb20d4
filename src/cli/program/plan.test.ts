import { expect, test } from "bun:test";
import type { Io } from "../terminal/io.ts";
import { bufferIo } from "../terminal/test-io.ts";
import type { Plan } from "./plan.ts";
import { createRootCommand, runProgram } from "./root.ts";
import { defineCommand } from "./syntax.ts";

async function run(interaction: Plan["interaction"], flags: string, terminal: Partial<Io> = {}) {
  const calls: string[] = [];
  const command = defineCommand("wipe", "wipe the disk").plans((own) => ({
    interaction,
    resources: { [Symbol.asyncDispose]: async () => void calls.push("dispose") },
    describe() {
      calls.push("describe");
      return { text: "plan\n", data: ["plan"] };
    },
    async apply(print) {
      calls.push("apply");
      own.out("step\n");
      print({ text: "result\n", data: ["result"] });
      return 3;
    },
  }));
  const { io, text, errors } = bufferIo(terminal);
  const words = `wipe ${flags}`.trim().split(" ");
  const definition = { name: "agent", description: "", groups: [{ commands: [command] }] };
  const code = await runProgram(io, await createRootCommand(io, definition, words), words);
  return { code, calls: calls.join(" "), stdout: text(), stderr: errors() };
}

const answering = (answer: string): Partial<Io> => ({ canAsk: true, ask: async () => answer });
const applied = { code: 3, calls: "describe apply dispose", stdout: "step\nresult\n", stderr: "plan\n" };
const refused = { code: 1, calls: "describe dispose", stdout: "" };

test.each(["confirm", "announce", "quiet"] as const)(
  "a dry run only prints a plan of type %s, even with --yes",
  async (type) => {
    expect(await run(type, "--dry-run --yes")).toEqual({
      code: 0,
      calls: "describe dispose",
      stdout: "plan\n",
      stderr: "This was a dry run: nothing was changed.\n",
    });
  },
);

test.each(["y", " YES "])("the answer %j applies a plan", async (answer) => {
  expect(await run("confirm", "", answering(answer))).toEqual(applied);
});

test.each(["", "n", "yesterday", "no way"])("the answer %j declines a plan", async (answer) => {
  expect(await run("confirm", "", answering(answer))).toEqual({ ...refused, stderr: "plan\nNothing was changed.\n" });
});

test.each(["", "--yes=false", "-o json"])("without a terminal, the flags %j fail and name --yes", async (flags) => {
  expect(await run("confirm", flags)).toEqual({ ...refused, stderr: expect.stringMatching(/^plan\n.*add --yes/s) });
});

test("a plan is printed even if no question is asked, unless it is quiet", async () => {
  expect(await run("confirm", "--yes")).toEqual(applied);
  expect(await run("announce", "")).toEqual(applied);
  expect(await run("quiet", "")).toEqual({ ...applied, calls: "apply dispose", stderr: "" });
});

test("with -o, standard output has one document", async () => {
  expect(await run("confirm", "--dry-run -o yaml")).toMatchObject({ stdout: "- plan\n" });
  expect(await run("confirm", "--yes -o yaml")).toMatchObject({ stdout: "- result\n", stderr: "plan\nstep\n" });
});

test("Ctrl-C during the planning prevents the change", async () => {
  expect(await run("confirm", "--yes", { signal: AbortSignal.abort() })).toMatchObject({ ...refused, code: 130 });
});

test("kubectl's --dry-run=client is rejected instead of ignored", async () => {
  expect(await run("quiet", "--dry-run=client")).toMatchObject({ code: 1, calls: "" });
});
