import { expect, test } from "bun:test";
import { serverRecord } from "#test/support/node-records.ts";
import type { NodeRecord } from "./records.ts";
import { planReplacement, type ReplacementInput } from "./replacement-plan.ts";

const hourMs = 3_600_000;
const nowMs = 100 * hourMs;
const failed = { name: "m3", memberId: 3, detail: "1.log is damaged", wantsReplacement: true };
const plan = (servers: readonly NodeRecord[], more: Partial<ReplacementInput> = {}, request = failed) =>
  planReplacement(request, {
    servers: [serverRecord(1), ...servers],
    activeMembers: [1],
    nowMs,
    unusedMemberId: 9,
    ...more,
  });
const replacedAgo = (...hours: readonly number[]) => ({
  replacements: hours.map((each) => ({ formerMemberId: 3, timeMs: nowMs - each * hourMs })),
});

test("a replacement changes the member ID, and keeps the server's key and role", () => {
  const record = serverRecord(3, { nodeKey: "key", requestedRole: "learner" });
  expect(plan([record])).toEqual({
    answer: { type: "granted", memberId: 9 },
    record: { ...record, memberId: 9, admittedMs: nowMs, storeFailure: failed.detail, ...replacedAgo(0) },
  });
});

test("a repeated request gets the same ID only until the new member has run", () => {
  const replaced = serverRecord(3, { memberId: 7, ...replacedAgo(0) });
  expect(plan([{ ...replaced, admittedMs: nowMs }])).toEqual({ answer: { type: "granted", memberId: 7 } });
  expect(plan([replaced])).toEqual({ answer: { type: "refused", reason: expect.any(String) } });
});

test("nothing changes for a removed server, or for a clone of a working server", () => {
  expect(plan([])).toEqual({ answer: { type: "removed" } });
  expect(plan([serverRecord(3)], { activeMembers: [1, 3] })).toEqual({
    answer: { type: "deferred", reason: expect.any(String) },
  });
});

test("a failure without a replacement is recorded once", () => {
  const request = { ...failed, wantsReplacement: false };
  const reported = serverRecord(3, { storeFailure: failed.detail });
  expect(plan([serverRecord(3)], {}, request).record).toEqual(reported);
  expect(plan([reported], {}, request).record).toBeUndefined();
});

test.each([
  [[1], "granted"],
  [[23, 1], "refused"],
  [[25, 1], "granted"],
] as const)("after replacements %j hours ago, the next is %s", (hours, type) => {
  expect(plan([serverRecord(3, replacedAgo(...hours))]).answer.type).toBe(type);
});

test.each([
  ["has just begun", 0, [1], "deferred"],
  ["is still catching up", 1, [1, 2], "deferred"],
  ["has died", 1, [1], "granted"],
] as const)("while another replacement %s", (_, hours, activeMembers, type) => {
  const other = serverRecord(2, { admittedMs: 0, ...replacedAgo(hours) });
  expect(plan([other, serverRecord(3)], { activeMembers }).answer.type).toBe(type);
});
