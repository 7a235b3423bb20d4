import { expect, test } from "bun:test";
import * as v from "valibot";
import type { KeyValue } from "#store/mvcc/index.ts";
import { rotationStoreKey } from "./credential-rotation.ts";
import { decodeRecord, encodeRecord, nodeRecordKey } from "./records.ts";
import { findPreRestoreNodes, planRestoredNodes } from "./restored-nodes.ts";

const kv = (key: string, value: unknown = {}): KeyValue => ({
  key,
  value: encodeRecord(value),
  createRevision: 1,
  modRevision: 1,
  version: 1,
  lease: 0,
});
const keys = { kubelet: "key", "kubelet-server": "", proxy: "", dns: "" };
const addresses = { address: "", peerAddress: "", endpoint: "", etcdAddress: "", apiPort: 6443 };
const defaults = { ...addresses, requestedRole: "auto", memberId: 0, zone: "", isEligible: false };
const record = (name: string, fields: object) => kv(nodeRecordKey(name), { name, ...defaults, ...fields });
const kvs = [
  record("self", { role: "server", nodeKey: "own" }),
  record("server", { role: "server", nodeKey: "node key" }),
  record("worker", { role: "worker", memberId: 0, keys }),
  record("excluded", { role: "worker", keys }),
  record("chosen", { role: "server", memberId: 7, keys }),
  record("deleted", { role: "worker", keys }),
  kv("/kubun/restored-nodes/of-an-earlier-restore"),
  ...["self", "server", "worker", "excluded", "chosen", "removed"].map((name) => kv(`/registry/nodes/${name}`)),
];

test("only a worker with a member record and a Node object reconnects automatically", () => {
  expect(Object.fromEntries(findPreRestoreNodes(kvs).map(({ name, role }) => [name, role]))).toEqual({
    chosen: "worker",
    deleted: "other",
    excluded: "worker",
    removed: "other",
    self: "server",
    server: "server",
    worker: "worker",
  });
});

test("the restored store keeps the records of expected workers, and the keys of former servers", () => {
  const planned = planRestoredNodes({ kvs, revision: 9, nodeName: "self", excluded: ["excluded"] });
  const below = (prefix: string) =>
    Object.fromEntries(
      planned
        .filter(({ key }) => key.startsWith(prefix))
        .map((each) => [each.key.slice(prefix.length), decodeRecord(v.unknown(), each)]),
    );
  expect(below("/kubun/nodes/")).toEqual({
    chosen: { ...defaults, name: "chosen", role: "worker", memberId: 0, keys },
    worker: { ...defaults, name: "worker", role: "worker", memberId: 0, keys },
  });
  expect(below("/kubun/former-members/")).toEqual({ server: { keys: ["node key"] } });
  expect(Object.keys(below("/kubun/exposures/"))).toEqual(["servers/server"]);
  const restored = below("/kubun/restored-nodes/");
  expect(Object.keys(restored)).toEqual(findPreRestoreNodes(kvs).map(({ name }) => name));
  expect(restored).toMatchObject({ excluded: { state: "excluded" }, worker: { state: "awaited", revision: 9 } });
});

test.each([
  ["nodeKeys", false],
  ["authorities", true],
  ["secrets", false],
])("a credential rotation in the phase %s is restored: %p", (phase, isKept) => {
  const rotation = kv(rotationStoreKey, {
    id: "",
    phase,
    startedMs: 0,
    phaseStartedMs: 0,
    stalePods: [],
    completedSteps: ["backups"],
  });
  const planned = planRestoredNodes({
    kvs: [rotation],
    revision: 9,
    nodeName: "self",
    excluded: [],
    savedTime: "then",
  });
  expect(planned.includes(rotation)).toBe(isKept);
});

test("unrelated store keys are restored in order, and excluded nodes cannot reclaim their names", () => {
  const former = ["excluded", "removed", "self"].map((name) => kv(`/kubun/former-members/${name}`));
  const secret = kv("/registry/secrets/default/a");
  const all = [secret, ...kvs, ...former];
  const planned = planRestoredNodes({ kvs: all, revision: 9, nodeName: "self", excluded: ["excluded", "server"] });
  const plannedKeys = planned.map(({ key }) => key);
  expect(plannedKeys).toEqual(plannedKeys.toSorted());
  expect(planned.at(-1)).toEqual(secret);
  expect(planned.filter(({ key }) => key.includes("former-members"))).toEqual([former[1]!]);
});
