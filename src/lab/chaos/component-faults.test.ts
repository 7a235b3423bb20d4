import { expect, test } from "bun:test";
import { checkFaultIsolation } from "./component-faults.ts";

const clients = [
  { name: "DNS", part: "services" },
  { name: "logs", part: "kubelet" },
] as const;
const fault = { name: "kill kubelet", part: "kubelet" } as const;
const inflicted = [{ fault, beginMs: 1_000, endMs: 2_000 }];
const good = Array.from({ length: 30 }, (_, i) => ({ startedMs: i * 100, tookMs: 10 }));
const failed = { startedMs: 990, tookMs: 50, error: "refused" };

test("client errors are allowed during a fault in the component that the client uses", () => {
  const { clients: reports, violations, faults } = checkFaultIsolation(clients, [good, [...good, failed]], inflicted);
  expect(violations).toEqual([]);
  expect(faults).toEqual({ "kill kubelet": 1 });
  expect(reports).toMatchObject([{ longestMsDuringOthers: 10 }, { requests: 31, ownErrors: 1 }]);
});

test("client errors during an unrelated fault or without a fault are violations", () => {
  const later = { ...failed, startedMs: 2_500 };
  expect(
    checkFaultIsolation(
      clients,
      [
        [...good, failed],
        [...good, later],
      ],
      inflicted,
    ).violations,
  ).toEqual(["DNS, during kill kubelet: refused", "logs, during no fault: refused"]);
  expect(checkFaultIsolation(clients, [[], good], inflicted).violations).toEqual([
    "DNS: only 0 answers, which proves nothing",
  ]);
});
