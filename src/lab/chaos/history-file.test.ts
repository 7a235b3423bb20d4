import { expect, test } from "bun:test";
import { StoreModel, type Operation } from "#lab/sim/index.ts";
import { checkHistory, packHistory } from "./history-file.ts";

const value = new TextEncoder().encode("client 1");
const kv = { key: "/chaos/k1", value, createRevision: 2, modRevision: 2, version: 1, lease: 0 };
const request = { compare: [], success: [{ type: "put", key: kv.key, value } as const], failure: [] };

function operation(revision: number): Operation {
  const response = { succeeded: true, responses: [{ type: "put" } as const], revision };
  return {
    client: "a",
    member: 1,
    invokedMs: 10,
    returnedMs: 30,
    asked: { type: "txn", request },
    answer: { type: "txn", response },
  };
}

test("a packed history file gives the same check result as the live run", () => {
  const model = new StoreModel();
  model.applied("m1", 2, [{ type: "put", kv }], 20);
  expect(checkHistory(packHistory([operation(2)], [], model))).toEqual([]);
  expect(checkHistory(packHistory([operation(3)], [], model))).toEqual([expect.stringContaining("the write is gone")]);
  expect(() => checkHistory(new TextEncoder().encode('{"format":1}\n'))).toThrow(
    "this is not a valid history of a chaos run",
  );
});
