import { expect, test } from "bun:test";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { Runtime } from "#node/runtime/index.ts";
import { readCriLog } from "#node/runtime/logs/read-cri-log.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { logQueryOf, logStream } from "./logs.ts";

test("a followed log batches the available lines, and does not wait for more", async () => {
  const path = join(testDirectory(), "0.log");
  const write = (...lines: string[]) =>
    appendFileSync(path, lines.map((line) => `2026-01-01T00:00:00.000000000Z ${line}\n`).join(""));
  const readLog: Runtime["readLog"] = (_, options) =>
    readCriLog({ ...options, path, isEnded: () => false, onChange: () => () => undefined });
  const query = logQueryOf(new URLSearchParams("follow=true&stream=Stdout"), 0);
  write("stdout F a", "stdout F b", "stderr F c");
  const reader = logStream({ readLog }, "id", query, new AbortController().signal).getReader();
  const read = async () => new TextDecoder().decode((await reader.read()).value);
  expect(await read()).toBe("a\nb\n");
  write("stdout F d", "stdout F e");
  expect(await read()).toBe("d\ne\n");
  await reader.cancel();
});
