import { expect, test } from "bun:test";
import { reasonNotToRecord } from "./conditions.ts";

test("only a full-size benchmark run on an idle machine is recorded", () => {
  expect(reasonNotToRecord([], { commit: "abc", cores: 2, load: 0.5 })).toBeUndefined();
  expect(reasonNotToRecord([], { commit: "abc", cores: 16, load: 1.2 })).toBeUndefined();
  expect(reasonNotToRecord([], { commit: "abc", cores: 2, load: 1.2 })).toContain("other programs use 1.2 of 2 cores");
  expect(reasonNotToRecord(["--quick"], { commit: "abc", cores: 2, load: 0 })).toContain("with --quick");
  expect(reasonNotToRecord([], { commit: "abc-dirty", cores: 2, load: 0 })).toContain("uncommitted changes");
});
