import { expect, test } from "bun:test";
import { runSimulations } from "./run.ts";

/** Runs seeds 1 to 3 in a worker that executes `atSecondSeed` for seed 2. With `isLate`, that seed times out. */
async function runWith(atSecondSeed: string, { isLate = false } = {}) {
  const worker = `
    for (let seed = Number(process.argv[process.argv.indexOf("--from") + 1]); seed <= 3; seed++) {
      if (seed === 2) ${atSecondSeed};
      console.log(JSON.stringify({ seed, report: { simulatedMs: 1, counts: {} } }));
    }`;
  const timeouts: (() => void)[] = [];
  let output = "";
  const hasPassed = await runSimulations(
    { seeds: 3, jobs: 1, seconds: 20 },
    {
      simulate: () => expect.unreachable(),
      self: [process.execPath, "--eval", worker, "worker"],
      command: "agent sim run",
      commit: "abc",
      out: (text) => (output += text),
      onProgress: (done) => isLate && done === 1 && timeouts.at(-1)!(),
      signal: new AbortController().signal,
      clock: {
        after(_, callback) {
          timeouts.push(callback);
          return () => undefined;
        },
      },
    },
  );
  return { hasPassed, lines: output.trimEnd().split("\n") };
}

const failureWith = (reason: string) => ({
  hasPassed: false,
  lines: [
    `seed 2 FAILS at abc: ${reason}`,
    "  replay: agent sim run --seconds 20 --seed 2",
    expect.stringContaining("2 of 3 seeds"),
  ],
});

test("a seed that crashes its worker fails, and later seeds still run", async () => {
  expect<object>(await runWith("process.exit(7)")).toEqual(
    failureWith("the simulation process terminated with the code 7"),
  );
});

test("a seed that hangs fails, and later seeds still run", async () => {
  expect<object>(await runWith("for (;;)", { isLate: true })).toEqual(
    failureWith("the run has not ended after 200 s; a component may be in an endless loop"),
  );
});
