/** A process with two parts, for supervisor.test.ts. Prints what happens to them as lines. */
import { createServer } from "node:http";
import { createSystemWorld } from "#lib/base/io.ts";
import { Supervisor } from "./supervisor.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const world = createSystemWorld({ level: "error" });
const supervisor = new Supervisor({ world, onUnknown: (error) => print(`unknown: ${(error as Error).message}`) });
supervisor.handleUncaughtErrors();

const faults: readonly (() => void)[] = [
  () => setTimeout(() => fail("timer"), 1),
  () => void Promise.reject(new Error("promise")),
  () => void (async () => fail("async"))(),
];
let starts = 0;
await supervisor.keepRunning("broken", async () => {
  print(`broken starts ${++starts}`);
  faults[starts - 1]?.();
  if (starts > faults.length) setTimeout(report, 1);
  return { stop: () => print("broken stops") };
});
await supervisor.keepRunning("healthy", async () => {
  print("healthy starts");
  return { stop: () => print("healthy stops") };
});

function fail(how: string): never {
  throw new Error(how);
}

/** Requests are independent: an error that escapes from one restarts nothing. */
function report(): void {
  supervisor.tolerate("a request", () => {
    const server = createServer((_request, response) => {
      setTimeout(() => fail("request"), 1);
      response.end();
    });
    server.listen(0, "127.0.0.1", async () => {
      const { port } = server.address() as { port: number };
      await (await fetch(`http://127.0.0.1:${port}`)).text();
      setTimeout(() => {
        print(`restarts ${JSON.stringify([...supervisor.restarts])}`);
        process.exit(0);
      }, 50);
    });
  });
}
