import { describe, expect, test } from "bun:test";
import { isPromotableWorker, workersToPromote } from "./promotion-plan.ts";
import type { NodeRecord } from "./records.ts";

const node = (name: string, more: Partial<NodeRecord>): NodeRecord => ({
  name,
  role: "worker",
  requestedRole: "auto",
  memberId: 0,
  peerAddress: `${name}:2380`,
  address: name,
  endpoint: "",
  apiPort: 6443,
  etcdAddress: "",
  zone: "",
  isEligible: true,
  ...more,
});
const server = (memberId: number, zone = ""): NodeRecord => node(`s${memberId}`, { role: "server", memberId, zone });
const chosen = (nodes: readonly NodeRecord[], dead: readonly number[], maxVoters = 3): string =>
  workersToPromote({ nodes, isDead: (id) => dead.includes(id), maxVoters })
    .map(({ name }) => name)
    .join(" ");

describe("worker promotion", () => {
  const four = [1, 2, 3, 4].map((id) => server(id));
  const workers = [node("b", {}), node("a", {})];

  test("promotes no worker while enough servers are alive", () => {
    expect(chosen([...four, ...workers], [])).toBe("");
    expect(chosen([...four, ...workers], [2])).toBe("a b");
    expect(chosen([...four, server(5), ...workers], [2])).toBe("");
    expect(chosen([...four, ...workers], [], 5)).toBe("a b");
  });

  test("skips nodes that joined as workers or have no peer address", () => {
    const others = [node("c", { isEligible: false }), node("d", { peerAddress: "" })];
    expect(chosen([...four, ...others], [1, 2])).toBe("");
  });

  test("zones with the fewest live servers come first", () => {
    const servers = [server(1, "x"), server(2, "y"), server(3, "x")];
    expect(chosen([...servers, node("a", { zone: "x" }), node("b", { zone: "y" })], [])).toBe("b a");
    expect(chosen([...servers, node("a", { zone: "x" }), node("b", { zone: "y" })], [1, 3])).toBe("a b");
  });
});

test("a worker is eligible for promotion only when it and every server reach each other", () => {
  const isFit = (peers: readonly string[]) => isPromotableWorker({ isReady: true, peers }, ["s1", "s2"]);
  expect({
    reachesAll: isFit(["s1", "s2"]),
    reachesSome: isFit(["s1"]),
    notMeasuredYet: isFit([]),
  }).toEqual({ reachesAll: true, reachesSome: false, notMeasuredYet: false });
});

test("a worker that requests the voter role is promoted even if there are enough servers", () => {
  const nodes = [
    server(1),
    server(2),
    node("a", { awaitsPeering: true }),
    node("b", { awaitsPeering: true, requestedRole: "voter" }),
  ];
  expect(chosen(nodes, [], 1)).toBe("b");
});
