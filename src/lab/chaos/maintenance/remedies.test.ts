import { expect, test } from "bun:test";
import { remedyCommandsOf } from "./remedies.ts";

const problem = { id: "1", code: "Example", what: "Something is wrong." };

test("returns the commands that have no placeholder", () => {
  const remedy = 'Run "sudo agent backup create", or "agent join SERVER".';
  expect(remedyCommandsOf({ ...problem, command: "agent backup verify b", remedy })).toEqual([
    ["backup", "verify", "b"],
    ["backup", "create"],
  ]);
});

test("acknowledges a rewind", () => {
  const remedy = 'Acknowledge it with "agent annotate pvc data local.kubun.dev/rewinds-".';
  expect(remedyCommandsOf({ ...problem, remedy })).toEqual([["annotate", "pvc", "data", "local.kubun.dev/rewinds-"]]);
});

test.each(["reset", "up", "recover", "leave", "install", "uninstall"])(
  "rejects agent %s, which would act on the host's own node",
  (name) => {
    expect(() => remedyCommandsOf({ ...problem, remedy: `Run "agent ${name}".` })).toThrow("Example");
  },
);
