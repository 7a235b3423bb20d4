import { expect, test } from "bun:test";
import { createTextLogger, type LogLevel } from "./text-logger.ts";

function logger(level: LogLevel = "info") {
  const lines: string[] = [];
  const time = { ms: 0 };
  const clock = { now: () => time.ms, monotonicMs: () => time.ms, after: () => () => undefined };
  return { lines, time, log: createTextLogger({ level, clock, write: (line) => lines.push(line.slice(11, -1)) }) };
}

test("an error is logged with its causes, and with its stack only at debug level", () => {
  const error = new Error("cannot set the route", {
    cause: new AggregateError([new Error("ENETUNREACH")], "2 failed"),
  });
  const plain = logger();
  const verbose = logger("debug");
  for (const { log } of [plain, verbose]) log.with({ node: "m1" }).warn("no routes", { error });
  expect(plain.lines).toEqual([
    '00:00:00.000Z WARN  no routes node=m1 error="cannot set the route: 2 failed: ENETUNREACH"',
  ]);
  expect(verbose.lines[0]).toContain("text-logger.test.ts");
});

test("fetch errors are logged without Bun's debugging hints", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: (socket) => socket.terminate() } });
  const { lines, log } = logger();
  for (const port of [server.port, 1]) {
    await fetch(`http://127.0.0.1:${port}/`, { proxy: false } as object).catch((error) =>
      log.warn("failed", { error }),
    );
  }
  expect(lines.map((line) => line.split("error=")[1])).toEqual([
    '"ECONNRESET: the connection was closed"',
    '"ECONNREFUSED: no connection could be opened"',
  ]);
});

test("a repeated error is logged with backoff across pods, and the backoff resets after a quiet period", () => {
  const { lines, log, time } = logger();
  const fail = (pod: string) => log.with({ pod }).warn("not written", { error: "refused" });
  for (; time.ms < 8 * 60_000; time.ms += 1_000) for (const pod of ["a", "b"]) fail(pod);
  for (time.ms = 3_600_000; time.ms <= 3_660_000; time.ms += 60_000) fail("c");
  expect(lines).toEqual([
    "00:00:00.000Z WARN  not written pod=a error=refused",
    "00:01:00.000Z WARN  not written pod=a error=refused repeated=119",
    "00:03:00.000Z WARN  not written pod=a error=refused repeated=239",
    "00:07:00.000Z WARN  not written pod=a error=refused repeated=479",
    "01:00:00.000Z WARN  not written pod=c error=refused repeated=119",
    "01:01:00.000Z WARN  not written pod=c error=refused",
  ]);
});

test("distinct errors and records without an error are not deduplicated", () => {
  const { lines, log } = logger();
  for (const error of ["refused", "forbidden"]) log.warn("not written", { error });
  for (let count = 0; count < 2; count++) log.warn("node is silent", { node: "m1" });
  expect(lines).toHaveLength(4);
});
