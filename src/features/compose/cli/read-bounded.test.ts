import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { composeFileBytesMax } from "../api/index.ts";
import { readBounded } from "./read-bounded.ts";

test("a file within the size limit is read completely", () => {
  expect(readFileSync(import.meta.path).equals(readBounded(import.meta.path))).toBe(true);
});

test("an endless device is read only until it exceeds the limit", () => {
  expect(readBounded("/dev/zero").length).toBe(composeFileBytesMax + 1);
});
