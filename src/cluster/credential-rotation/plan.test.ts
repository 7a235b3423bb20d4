import { expect, test } from "bun:test";
import type { CredentialRotation, RotationReport, WorkerKeys } from "#store/cluster/index.ts";
import { serverRecord, workerRecord } from "#test/support/node-records.ts";
import { newKeysOf, planRotationPhase, type RotationInput } from "./plan.ts";

type Phase = CredentialRotation["phase"];
type Changes = Partial<RotationInput & Record<"m1" | "w", Partial<RotationReport>>>;
const keysOf = (kubelet: string) => ({ kubelet }) as WorkerKeys;
const replacing = (...names: ("ca" | "service-account")[]) => ({
  replacements: names.map((authority) => ({ authority, waitingFor: [] })),
});
const behind = { replacements: [{ authority: "ca", waitingFor: ["w"] }] } as const;
const stale = { w: { unrefreshedPods: ["a"] } };

/** By default, the server m1 and the worker w have done everything. */
function plan(phase: Phase, { m1, w, ...input }: Changes) {
  const done = { rotationId: "1", node: "", unrefreshedPods: [] };
  return planRotationPhase({
    rotation: { id: "1", phase, startedMs: 0, phaseStartedMs: 100_000, stalePods: [], completedSteps: [] },
    nodes: [serverRecord(1), workerRecord("w", { keys: keysOf("new") })],
    reports: new Map([
      ["m1", { ...done, nodeKey: "new", ...m1 }],
      ["w", { ...done, workerKeys: keysOf("new"), ...w }],
    ]),
    replacements: [],
    nowMs: 199_999,
    ...input,
  });
}

test.each<[Phase, string, Changes, string[]]>([
  ["nodeKeys", "the approval", {}, []],
  ["nodeKeys", "reports", { reports: new Map() }, ["m1", "w"]],
  ["authorities", "a CA", replacing("service-account", "ca"), []],
  ["authorities", "a node's certificates", behind, ["w"]],
  ["authorities", "a report", { reports: new Map() }, ["w"]],
  ["authorities", "reported keys", { w: { workerKeys: undefined } }, ["w"]],
  [
    "authorities",
    "former keys to go",
    { nodes: [workerRecord("w", { keys: keysOf("new"), formerKeys: keysOf("old") })] },
    ["w"],
  ],
  ["authorities", "a contested node's removal", { w: { isContested: true } }, []],
  ["tokens", "a node that is behind and contested", { ...behind, w: { isContested: true } }, ["w"]],
  ["tokens", "reports", { ...behind, reports: new Map() }, ["w", "m1"]],
  ["tokens", "pods", stale, []],
  ["tokenKey", "the old key to go", replacing("service-account"), []],
  ["secrets", "the command", {}, []],
])("%s waits for %s", (phase, _, changes, waitingFor) => {
  expect(plan(phase, changes)).toMatchObject({ next: undefined, waitingFor });
});

test.each<[Phase, Phase, Changes]>([
  ["authorities", "tokens", replacing("service-account")],
  ["tokens", "tokenKey", {}],
  ["tokens", "tokenKey", { ...stale, nowMs: 200_000 }],
  ["tokens", "tokenKey", { ...stale, nowMs: 0 }],
  ["tokenKey", "secrets", {}],
])("%s advances to %s with %j", (phase, next, changes) => {
  expect(plan(phase, changes).next).toMatchObject({ phase: next, phaseStartedMs: changes.nowMs ?? 199_999 });
});

test("reports at most 200 pods, which no server has seen with a new token", () => {
  const many = Array.from({ length: 200 }, (_, index) => `z${100 + index}`);
  const { next } = plan("tokens", {
    nowMs: 0,
    m1: { unrefreshedPods: many, tokenUsers: { old: ["a", "b"], new: [] } },
    w: { tokenUsers: { old: ["b"], new: ["a"] } },
  });
  expect(next?.stalePods).toEqual(["b", ...many.slice(0, -1)]);
});

test("the text of a worker's keys does not depend on their order", () => {
  expect(newKeysOf({ role: "worker" }, { workerKeys: Object.assign(keysOf("b"), { other: "a" }) })).toBe("ab");
});

test("one namespace's stale pods do not displace those of another", () => {
  const many = Array.from({ length: 200 }, (_, index) => `preview/p${index}`);
  const { next } = plan("tokens", { nowMs: 0, m1: { unrefreshedPods: many }, w: { unrefreshedPods: ["shop/web"] } });
  expect(next?.stalePods).toContain("shop/web");
});
