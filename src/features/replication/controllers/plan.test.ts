import { describe, expect, test } from "bun:test";
import { serverLabel } from "#api/index.ts";
import { keepPodsLabel } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { StorageClass } from "#api/types/storage.v1.ts";
import { decideFailover, type FailoverInput, replicationPolicyOf, topologyBlockerOf } from "./plan.ts";

const node = (labels: Record<string, string> = {}, ready = "True") =>
  ({ metadata: { name: "m", labels }, status: { conditions: [{ type: "Ready", status: ready }] } }) as Node;
const server = (ready?: string) => node({ [serverLabel]: "" }, ready);

describe("a silent primary", () => {
  const input: FailoverInput = {
    primary: node(),
    silentForMs: 12_100,
    isFenced: true,
    holder: undefined,
    pods: [],
    copy: { ageMs: 20_000 },
    maxLagMs: 60_000,
  };
  const slowPod = { metadata: { annotations: { "kubun.dev/fence-after": "100s" } } } as unknown as Pod;

  test.each<[string, Partial<FailoverInput>, object]>([
    ["fails over once its fence has expired", {}, { type: "start" }],
    ["keeps its volumes until then", { silentForMs: 12_000 }, { type: "wait", ms: 100 }],
    ["keeps them for a pod's own, longer fence", { pods: [slowPod] }, { type: "wait", ms: 90_900 }],
    ["fails over late to a copy that was current", { silentForMs: 1e6, copy: { ageMs: 1.06e6 } }, { type: "start" }],
    ["waits if the copy was too old", { copy: { ageMs: 72_101 } }, { type: "refuse" }],
    ["waits if the copy's age is unknown", { copy: {} }, { type: "refuse" }],
    ["waits without a complete copy", { copy: undefined }, { type: "refuse" }],
    ["waits without a fence", { isFenced: false }, { type: "refuse" }],
    ["waits during a move", { holder: { kind: "move", name: "a" } }, { type: "refuse" }],
    ["waits if the copy is damaged", { copy: { ageMs: 0, isDamaged: true } }, { type: "refuse" }],
    ["waits if its Node was deleted", { primary: undefined }, { type: "refuse" }],
    ["waits if it keeps its pods", { primary: node({ [keepPodsLabel]: "true" }) }, { type: "refuse" }],
  ])("%s", (_, changes, expected) => {
    expect(decideFailover({ ...input, ...changes })).toMatchObject(expected);
  });
});

test.each<[string, readonly Node[], boolean]>([
  ["a worker beside one server", [node(), server()], false],
  ["a worker among three nodes", [node(), server(), node()], true],
  ["the only server", [server(), node(), node()], false],
  ["one of three servers", [server(), server(), server()], true],
  ["one of the two servers that are left", [server(), server(), server("Unknown")], false],
  ["one of the four servers that are left", [server(), server(), server(), server(), server("Unknown")], true],
])("%s has a fence only if it could be replaced", (_, nodes, isFenced) => {
  expect(topologyBlockerOf(nodes[0]!, nodes) === undefined).toBe(isFenced);
});

test("the strictest class applies, and an invalid one is reported", () => {
  const classOf = (parameters: Record<string, string>) => ({ metadata: { name: "c" }, parameters }) as StorageClass;
  expect(replicationPolicyOf([undefined])).toMatchObject({ intervalMs: 10_000, maxLagMs: 60_000 });
  expect(replicationPolicyOf([classOf({ interval: "2s", maxLag: "5m" }), classOf({})])).toMatchObject({
    intervalMs: 2_000,
    maxLagMs: 60_000,
  });
  for (const interval of ["soon", "1ms", "2m"])
    expect(replicationPolicyOf([classOf({ interval })])).toMatchObject({
      intervalMs: 10_000,
      error: expect.any(String),
    });
});
