import { expect, test } from "bun:test";
import { reasonNotToRecord } from "./conditions.ts";

test("only a full-size benchmark run on an idle machine is recorded", () => {
  expect(reasonNotToRecord([], { cores: 2, load: 0.5 })).toBeUndefined();
  expect(reasonNotToRecord([], { cores: 16, load: 1.2 })).toBeUndefined();
  expect(reasonNotToRecord([], { cores: 2, load: 1.2 })).toContain("other programs use 1.2 of 2 cores");
  expect(reasonNotToRecord(["--quick"], { cores: 2, load: 0 })).toContain("with --quick");
});
