/** A process with three components for escaped-errors.test.ts. It prints one line per lifecycle event. */
import { createServer } from "node:http";
import { errorMessage } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { resolveConfig } from "../config/config.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { defineComponent, startedComponent, startedWithCleanup } from "./component.ts";
import { handleUncaughtErrors } from "./escaped-errors.host.ts";
import { ComponentRunner } from "./runner.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const onFatal = (error: unknown): void => print(`unknown: ${errorMessage(error)}`);
const config = resolveConfig({});
const world = createSystemWorld({ level: "error" });
const environment = { world, config, paths: dataPaths(config.dataDirectory), print };
const runner = new ComponentRunner({ scope: "agent", environment, onFatal });
handleUncaughtErrors(onFatal);

function fail(how: string): never {
  throw new Error(how);
}

const faults: readonly (() => void)[] = [
  () => setTimeout(() => fail("timer"), 1),
  () => void Promise.reject(new Error("promise")),
  () => void (async () => fail("async"))(),
];
const recovered = Promise.withResolvers<void>();
const escaped = Promise.withResolvers<void>();
let starts = 0;

const broken = defineComponent({
  name: "broken",
  runsIn: "agent",
  onError: "restart",
  start() {
    print(`broken starts ${++starts}`);
    (faults[starts - 1] ?? recovered.resolve)();
    return startedWithCleanup(() => print("broken stops"));
  },
});

const healthy = defineComponent({
  name: "healthy",
  runsIn: "agent",
  onError: "restart",
  start() {
    print("healthy starts");
    return startedWithCleanup(() => print("healthy stops"));
  },
});

const listener = defineComponent({
  name: "a request",
  runsIn: "agent",
  onError: "log",
  async start() {
    const server = createServer((_request, response) => {
      setTimeout(() => {
        escaped.resolve();
        fail("request");
      }, 1);
      response.end();
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return startedComponent((server.address() as { port: number }).port);
  },
});

await runner.start([broken, healthy, listener]);
await recovered.promise;
await (await fetch(`http://127.0.0.1:${runner.get(listener)}`)).text();
await escaped.promise;
setImmediate(() => {
  print(`restarts ${JSON.stringify([...runner.restarts])}`);
  process.exit(0);
});
