import { expect, test } from "bun:test";
import { type DeletedNamespace, formatTime } from "#api/index.ts";
import { deletedNamespacesMax, surplusOf } from "./deleted-namespaces.ts";

const recordOf = (second: number, status: DeletedNamespace["status"]) =>
  ({ metadata: { name: String(second), creationTimestamp: formatTime(second * 1000) }, status }) as DeletedNamespace;

const namesOf = (records: readonly DeletedNamespace[]) => records.map(({ metadata }) => metadata.name);

test("too many namespaces displace the oldest one without claims", () => {
  const empty = Array.from({ length: deletedNamespacesMax }, (_, index) => recordOf(index + 1, { sizeBytes: 1 }));
  expect(namesOf(surplusOf(empty, Infinity))).toEqual([]);
  expect(namesOf(surplusOf([recordOf(0, { claims: 1 }), ...empty], Infinity))).toEqual(["1"]);
});

test("the oldest namespaces make room in the store", () => {
  const records = [1, 2, 3].map((second) => recordOf(second, { claims: 1, sizeBytes: 40 }));
  expect(namesOf(surplusOf([...records, recordOf(0, undefined)], 100))).toEqual(["1"]);
});
