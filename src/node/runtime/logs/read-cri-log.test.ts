import { describe, expect, test } from "bun:test";
import { appendFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LogRecord } from "../index.ts";
import { createLogClock, decodeLogRecord, encodeLogRecord, formatLogTime } from "./cri-log-format.ts";
import { type CriLogOptions, readCriLog } from "./read-cri-log.ts";
import { LogWriter } from "../embedded/shim/log-writer.ts";
import { testDirectory } from "#test/support/test-directory.ts";

const directory = testDirectory();
let count = 0;

function createLog(change: { readonly sizeMax?: number; readonly filesMax?: number } = {}) {
  const path = join(directory, String(++count), "0.log");
  let second = 0;
  const now = () => formatLogTime(Date.UTC(2026, 0, 1) + second++ * 1000);
  return { path, writer: new LogWriter({ path, sizeMax: 1e9, filesMax: 5, now, ...change }) };
}

const finished = { follow: false, isEnded: () => true, onChange: () => () => undefined };

async function read(path: string, options: Partial<CriLogOptions> = {}): Promise<string[]> {
  const lines: string[] = [];
  for await (const record of readCriLog({ ...finished, path, ...options })) lines.push(text(record));
  return lines;
}

function text(record: LogRecord): string {
  return Buffer.from(record.content).toString() + (record.partial ? "…" : "");
}

describe("the CRI log format", () => {
  test("converts between a record and its log line", () => {
    const record = {
      time: "2026-01-01T00:00:00.000000000Z",
      stream: "stdout",
      content: Buffer.from("a b"),
      partial: false,
    } as const;
    const line = encodeLogRecord(record);
    expect(Buffer.from(line).toString()).toBe("2026-01-01T00:00:00.000000000Z stdout F a b\n");
    expect(text(decodeLogRecord(line.subarray(0, -1))!)).toBe("a b");
    expect(decodeLogRecord(Buffer.from("torn"))).toBeUndefined();
    expect(text(decodeLogRecord(Buffer.from("2026-01-01T00:00:00Z stderr P:x "))!)).toBe("…");
  });

  test("timestamps increase within a millisecond", () => {
    let calls = 0;
    const times = Array.from(
      { length: 1_000 },
      createLogClock(() => Date.UTC(2026, 0, 1) + Math.floor(calls++ / 300)),
    );
    expect([...new Set(times)].toSorted()).toEqual(times);
  });

  test("timestamps have nanosecond precision", () => {
    expect(formatLogTime(Date.UTC(2026, 0, 2, 3, 4, 5, 6) + 0.25)).toBe("2026-01-02T03:04:05.006250000Z");
  });
});

describe("writing", () => {
  test("joins lines across writes, splits long ones, and marks a remainder as partial", async () => {
    const { path, writer } = createLog();
    writer.write("stdout", Buffer.from("one\ntw"));
    writer.write("stderr", Buffer.from("err\n"));
    writer.write("stdout", Buffer.from(`o\n${"x".repeat(20_000)}\nrest`));
    writer.end("stdout");
    const lines = await read(path);
    expect(lines.map((line) => line.replace(/x+/, (run) => `x*${run.length}`))).toEqual([
      "one",
      "err",
      "two",
      "x*16384…",
      "x*3616",
      "rest…",
    ]);
  });

  test("rotation keeps the newest files", async () => {
    const { path, writer } = createLog({ sizeMax: 200, filesMax: 3 });
    for (let index = 0; index < 50; index++) writer.write("stdout", Buffer.from(`line ${index}\n`));
    const lines = await read(path);
    expect(lines.at(-1)).toBe("line 49");
    expect(lines.length).toBeGreaterThan(5);
    expect(lines.length).toBeLessThan(20);
    const first = Number(lines[0]!.split(" ")[1]);
    expect(lines).toEqual(Array.from({ length: 50 - first }, (_, index) => `line ${first + index}`));
  });
});

describe("reading", () => {
  test("tail counts lines, not records, across chunks and files", async () => {
    const { path, writer } = createLog({ sizeMax: 150_000 });
    const all = Array.from({ length: 9000 }, (_, index) => `line ${index}`);
    for (const line of all) writer.write("stdout", Buffer.from(`${line}\n`));
    for (const tailLines of [0, 1, 2, 999, 1700, 8999, 9000, 20_000]) {
      const expected = tailLines === 0 ? [] : all.slice(-tailLines);
      expect((await read(path, { tailLines })).length).toBe(expected.length);
      expect(await read(path, { tailLines })).toEqual(expected);
    }
    writer.write("stdout", Buffer.from(`${"y".repeat(40_000)}\n`));
    expect((await read(path, { tailLines: 1 })).join("").length).toBe(40_000 + 2);
  });

  test("`since` omits older lines", async () => {
    const { path, writer } = createLog();
    for (let index = 0; index < 5; index++) writer.write("stdout", Buffer.from(`line ${index}\n`));
    expect(await read(path, { sinceMs: Date.UTC(2026, 0, 1) + 3000 })).toEqual(["line 3", "line 4"]);
  });

  test("skips torn and malformed lines, and treats a missing log as empty", async () => {
    const { path, writer } = createLog();
    writer.write("stdout", Buffer.from("good\n"));
    appendFileSync(path, "garbage\n2026-01-01T00:00:00.000000000Z stdout F unfinished");
    expect(await read(path)).toEqual(["good"]);
    expect(await read(join(directory, "absent", "0.log"))).toEqual([]);
  });

  test("follow mode streams all new lines across log rotations", async () => {
    const { path, writer } = createLog({ sizeMax: 300, filesMax: 20 });
    let ended = false;
    let listener: () => void = () => undefined;
    const seen: string[] = [];
    const all = Array.from({ length: 60 }, (_, index) => `line ${index}`);
    let next = 0;
    const writeSome = () => {
      for (const line of all.slice(next, next + 7)) writer.write("stdout", Buffer.from(`${line}\n`));
      next += 7;
      if (next < all.length) return;
      ended = true;
      listener();
    };
    writeSome();
    const onChange = (wake: () => void) => {
      listener = wake;
      return () => undefined;
    };
    for await (const record of readCriLog({ path, follow: true, isEnded: () => ended, onChange })) {
      seen.push(text(record));
      // The reader has caught up, so write more.
      if (seen.length === Math.min(next, all.length) && !ended) writeSome();
    }
    expect(seen).toEqual(all);
  });

  test("follow mode can start before the log file exists, and stops when canceled", async () => {
    const path = join(directory, "later", "0.log");
    const controller = new AbortController();
    let subscribed = false;
    const onChange = () => {
      subscribed = true;
      queueMicrotask(() => writeFileSync(path, "2026-01-01T00:00:00.000000000Z stdout F hello\n"));
      return () => {
        subscribed = false;
      };
    };
    const seen: string[] = [];
    const log = readCriLog({ path, follow: true, isEnded: () => false, onChange, signal: controller.signal });
    for await (const record of log) {
      seen.push(text(record));
      controller.abort();
    }
    expect({ seen, subscribed }).toEqual({ seen: ["hello"], subscribed: false });
  });
});

test("no line is missing while another process rotates the log", async () => {
  const path = join(testDirectory(), "0.log");
  const script = `i=0; while [ $i -lt 3000 ]; do echo "2026-01-01T00:00:00Z stdout F $i" >> "$1"; i=$((i+1))
    if [ $((i % 5)) = 0 ]; then [ -e "$1.1" ] && mv "$1.1" "$1.2"; mv "$1" "$1.1"; fi; done`;
  const writer = Bun.spawn(["sh", "-c", script, "sh", path]);
  let reads = 0;
  while (writer.exitCode === null) {
    const lines = (await read(path)).map(Number);
    expect(lines).toEqual(lines.map((_, index) => lines[0]! + index));
    reads++;
    await Bun.sleep(0);
  }
  expect(reads).toBeGreaterThan(10);
});

test("a long log does not block the event loop, even if no line is selected", async () => {
  const { path, writer } = createLog();
  writer.write("stdout", Buffer.from("x\n".repeat(5_000)));
  let hasYielded = false;
  setImmediate(() => (hasYielded = true));
  expect([await read(path, { sinceMs: Infinity }), hasYielded]).toEqual([[], true]);
});

test("a reader that stops early closes all rotated files", async () => {
  const { path, writer } = createLog({ sizeMax: 100 });
  for (let line = 0; line < 10; line++) writer.write("stdout", Buffer.from("x\n"));
  const countOpenFiles = () => readdirSync("/proc/self/fd").length;
  const before = countOpenFiles();
  for await (const _ of readCriLog({ ...finished, path })) break;
  expect(countOpenFiles()).toBeLessThanOrEqual(before);
});
