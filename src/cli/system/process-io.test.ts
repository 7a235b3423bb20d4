import { expect, test } from "bun:test";

const hostile = "a\x1b]0;title\x07\x1b[2J\r\x9b1m\tb\n";

/** Runs `code` in a process that has `io` and `hostile`, and returns its output. */
function outputOf(code: string): readonly string[] {
  const script = `
    const io = (await import(${JSON.stringify(`${import.meta.dir}/process-io.ts`)})).processIo();
    const hostile = ${JSON.stringify(hostile)};
    ${code}`;
  const { stdout, stderr } = Bun.spawnSync([process.execPath, "-e", script]);
  return [stdout.toString(), stderr.toString()];
}

test("terminal escape sequences in untrusted text are not printed", () => {
  const shown = "a^[]0;title\\u0007^[[2J\\r\\u009b1m\tb\n";
  expect(outputOf("io.out(hostile); io.error(hostile); await io.ask(hostile)")).toEqual([shown, shown + shown]);
});

test("output sanitizing preserves JSON values and leaves streams such as logs raw", () => {
  const [json, raw] = outputOf('io.out(JSON.stringify(hostile)); await io.write(Buffer.from(hostile), "stderr")');
  expect([JSON.parse(json!), /\p{Cc}/u.test(json!), raw]).toEqual([hostile, false, hostile]);
});

test("a terminal does not echo secret answers", async () => {
  const script = `const io = require(${JSON.stringify(`${import.meta.dir}/process-io.ts`)}).processIo();
    const ask = () => io.ask("?", { isSecret: true });
    process.exit((await ask()) + (await ask()) === "hunter2hunter2" ? 0 : 1)`;
  let shown = "";
  await using terminal = new Bun.Terminal({
    data(own, bytes) {
      shown += new TextDecoder().decode(bytes);
      if (shown.endsWith("?")) own.write("hunter2\r");
    },
  });
  expect(await Bun.spawn([process.execPath, "-e", script], { terminal }).exited).toBe(0);
  expect(shown).not.toContain("hunter2");
});
