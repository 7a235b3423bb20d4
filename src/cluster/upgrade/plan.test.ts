import { describe, expect, test } from "bun:test";
import { mulberry32 } from "#lib/base/index.ts";
import {
  formatNodeNames,
  instructionGraceMs,
  upgradeInstructionFor,
  upgradeStallMsMax,
  planNodeUpgrade,
  rollBackUpgrade,
  type UpgradeNode,
  UpgradePlanner,
} from "./plan.ts";
import { isUpgradeInProgress, type NodeUpgradeReport, type BinarySlot, type Upgrade } from "./records.ts";

const begun: Upgrade = {
  id: "1",
  user: "admin",
  started: "",
  binaries: [],
  without: [],
  timeoutMs: 40_000,
  minHealthyMs: 10_000,
  phase: "preparing",
  message: "",
};
const prepared: NodeUpgradeReport = {
  id: "1",
  version: "",
  runningBinary: "old",
  onProbation: false,
  isPrepared: true,
  desiredBinary: "new",
};

interface ModelNode {
  readonly name: string;
  readonly role: UpgradeNode["role"];
  /** `state` holds what the node would report now. */
  state: NodeUpgradeReport;
  /** `report` holds what it has reported last. */
  report?: NodeUpgradeReport;
  /** Rounds until it runs again. */
  downFor: number;
  /** The binary that exits on startup. */
  crashes?: BinarySlot;
}

/** A cluster in rounds of a second. Nodes do what `planNodeUpgrade` says, and a restart takes two rounds. */
class Model {
  upgrade = begun;
  planner = new UpgradePlanner();
  nowMs = 0;
  readonly events: string[] = [];
  readonly nodes = (["leader", "server", "server", "worker"] as const).map((role, at): ModelNode => ({
    name: "abcw"[at]!,
    role,
    state: { ...prepared, isPrepared: false },
    downFor: 0,
  }));

  node = (name: string): ModelNode => this.nodes.find((each) => each.name === name)!;
  sides = (): string => this.nodes.map(({ state }) => state.runningBinary + (state.onProbation ? "?" : "")).join(" ");

  runUntil(isDone: () => boolean = () => false): this {
    for (let rounds = 0; isUpgradeInProgress(this.upgrade) && !isDone(); rounds++) {
      if (rounds > 5000) throw new Error(`the upgrade does not end: ${this.upgrade.message}`);
      this.round();
    }
    return this;
  }

  round(isActive: () => boolean = () => true): void {
    for (const node of this.nodes) {
      if (node.downFor > 0) node.downFor -= 1;
      else if (isActive()) this.#act(node);
    }
    const seen = this.nodes.map((node) => ({
      ...node,
      unhealthyReason: node.downFor > 0 ? "is not ready" : undefined,
    }));
    this.upgrade = this.planner.next(this.upgrade, seen, (this.nowMs += 1000));
  }

  #act(node: ModelNode): void {
    node.report = node.state;
    const instruction = upgradeInstructionFor(this.upgrade, node.name, this.nodes.length);
    if (instruction === undefined) return;
    const { desiredBinary } = instruction;
    if (desiredBinary !== node.state.desiredBinary) {
      node.state = { ...node.state, desiredBinary, problem: undefined };
      return;
    }
    const action = planNodeUpgrade(instruction, node.state);
    if (action === "wait") return;
    if (action === "prepare") {
      node.state = { ...node.state, isPrepared: true };
      return;
    }
    this.events.push(`${node.name} ${action} ${desiredBinary}`);
    node.downFor = 2;
    const installed = node.state.runningBinary === "new" ? "old" : "new";
    const changes = {
      try:
        node.crashes === desiredBinary
          ? { problem: "it crashed" }
          : { runningBinary: desiredBinary, onProbation: true },
      keep: { onProbation: false },
      reject: { runningBinary: installed, onProbation: false },
    } as const;
    node.state = { ...node.state, ...changes[action] };
  }
}

describe("an upgrade", () => {
  test("upgrades the servers, then the leader, then the workers", () => {
    const model = new Model().runUntil();
    expect(model.events).toEqual(["b", "c", "a", "w"].flatMap((name) => [`${name} try new`, `${name} keep new`]));
    expect(model.upgrade).toMatchObject({ phase: "succeeded", message: "all nodes run the new binary" });
  });

  test("skips nodes that already have the binary or are excluded, also in a rollback", () => {
    const model = new Model();
    model.upgrade = { ...begun, without: ["w"] };
    model.node("w").downFor = Infinity;
    model.node("b").state = { ...prepared, runningBinary: "both" };
    model.node("a").crashes = "new";
    expect(model.runUntil().events).toEqual(["c try new", "c keep new", "a try new", "c try old", "c keep old"]);
    expect(model.upgrade).toMatchObject({ phase: "rolledBack", cause: "a: it crashed" });
  });

  test("changes no node if one cannot prepare, or does not answer", () => {
    const full = new Model();
    const silent = new Model();
    full.node("w").state = { ...prepared, isPrepared: false, problem: "the disk is full" };
    silent.node("w").downFor = Infinity;
    expect(full.runUntil().upgrade.message).toBe("w: the disk is full; no node was changed");
    expect(silent.runUntil().upgrade.message).toStartWith("no response from w ");
    expect(silent.nowMs).toBeGreaterThan(instructionGraceMs);
    expect([...full.events, ...silent.events]).toEqual([]);
  });

  test("commits the new binary only after the whole cluster was healthy for the stabilization period", () => {
    const model = new Model();
    model.runUntil(() => model.node("b").report?.onProbation === true);
    for (let round = 0; round < 8; round++) model.round();
    model.node("w").downFor = 5;
    const troubleMs = model.nowMs;
    model.runUntil(() => model.upgrade.step?.action === "keep");
    expect(model.nowMs - troubleMs).toBe(5000 + begun.minHealthyMs);
  });

  test("waits while another node is down, and fails if it stays down", () => {
    const model = new Model();
    model.runUntil(() => model.upgrade.message === "b runs the new binary");
    model.node("w").downFor = Infinity;
    model.round();
    expect(model.upgrade.message).toBe("waiting: w is not ready");
    expect(model.runUntil().sides()).toBe("old new old old");
    expect(model.upgrade).toMatchObject({
      phase: "failed",
      message: "w is not ready; the new binary is not on c, a, w",
    });
    expect(model.nowMs).toBeGreaterThan(upgradeStallMsMax);
  });

  test("is rolled back on the other nodes if a worker never recovers", () => {
    const model = new Model();
    model.runUntil(() => model.events.includes("w try new"));
    model.node("w").downFor = Infinity;
    expect(model.runUntil().sides()).toBe("old old old new?");
    expect(model.upgrade).toMatchObject({
      phase: "failed",
      cause: "w: the node did not come back in time (--timeout allows more)",
      message: "all nodes run their old binary, except w",
    });
  });

  test("restarts no further server if a server never recovers", () => {
    const model = new Model();
    model.runUntil(() => model.events.includes("c try new"));
    model.node("c").downFor = Infinity;
    expect(model.runUntil().events.at(-1)).toBe("c try new");
    expect(model.upgrade.phase).toBe("failed");
  });

  test("with slow nodes, new leaders, crashes and aborts, restarts one node at a time and ends with a single version", () => {
    const phases = new Set<string>();
    for (let seed = 1; seed <= 300; seed++) {
      const random = mulberry32(seed);
      const model = new Model();
      for (const node of model.nodes) if (random() < 0.1) node.crashes = "new";
      while (isUpgradeInProgress(model.upgrade)) {
        if (random() < 0.02) model.planner = new UpgradePlanner();
        if (random() < 0.005 && model.upgrade.phase === "upgrading")
          model.upgrade = rollBackUpgrade(model.upgrade, "abort");
        model.round(() => random() < 0.6);
        const busy = model.nodes.filter(({ downFor, state }) => downFor > 0 || state.onProbation);
        if (busy.length > 1) throw new Error(`seed ${seed}: two nodes at once after ${model.events.join(", ")}`);
      }
      const { phase } = model.upgrade;
      phases.add(phase);
      expect([seed, model.sides()]).toEqual([seed, phase === "succeeded" ? "new new new new" : "old old old old"]);
    }
    expect([...phases].sort()).toEqual(["rolledBack", "succeeded"]);
  });
});

describe("the upgrade state machine", () => {
  const node = (name: string, report?: Partial<NodeUpgradeReport>, more: Partial<UpgradeNode> = {}): UpgradeNode => ({
    name,
    role: "worker",
    report: report && { ...prepared, ...report },
    ...more,
  });
  const upgrading = { phase: "upgrading" } as const;
  const trying = { phase: "upgrading", step: { node: "a", action: "try" } } as const;
  const keeping = { phase: "upgrading", step: { node: "a", action: "keep" } } as const;
  const reverting = { ...trying, phase: "rollingBack" } as const;
  const onProbation = node("a", { runningBinary: "new", onProbation: true });
  const copying = node("b", { isPrepared: false });
  const down = { unhealthyReason: "is down" };

  test.each<[string, Partial<Upgrade>, UpgradeNode[], number, Partial<Upgrade>]>([
    [
      "waits for a silent node",
      {},
      [node("a"), copying, node("c", {})],
      instructionGraceMs,
      { message: "copying the new binary to a, b" },
    ],
    [
      "gives up on a silent node",
      {},
      [node("a"), copying],
      instructionGraceMs + 1,
      {
        phase: "failed",
        message: "no response from a (stopped, too old, or started with --disable upgrade); no node was changed",
      },
    ],
    ["waits for a slow download", {}, [copying], 600_000, { message: "copying the new binary to b" }],
    [
      "gives up on a slow download",
      {},
      [copying],
      600_001,
      { phase: "failed", message: "the new binary did not reach b; no node was changed" },
    ],
    [
      "waits for a node that joined later",
      upgrading,
      [node("a")],
      upgradeStallMsMax,
      { message: "waiting: a does not have the new binary yet" },
    ],
    [
      "does not roll back a node that joined later",
      { phase: "rollingBack" },
      [node("a")],
      0,
      { phase: "rolledBack", message: "all nodes run their old binary" },
    ],
    [
      "rolls back if the next node has a problem",
      upgrading,
      [node("a", { problem: "full" })],
      0,
      { phase: "rollingBack", cause: "a: full", message: "rolling back: a: full" },
    ],
    [
      "names the skipped nodes",
      { ...trying, without: ["a", "b"] },
      [node("a")],
      0,
      { phase: "succeeded", step: undefined, message: "all nodes run the new binary, except a, b" },
    ],
    ["waits for a restart", trying, [node("a")], 50_000 + instructionGraceMs, {}],
    ["waits for the settle time", trying, [onProbation], 9_999, { message: "a has the new binary on probation" }],
    [
      "installs nothing in an unhealthy cluster",
      trying,
      [onProbation, node("b", {}, down)],
      10_000,
      { message: "a has the new binary on probation; waiting: b is down" },
    ],
    ["does not revoke an installation", keeping, [onProbation], 0, {}],
    ["does not install the wrong binary", reverting, [onProbation], 10_000, {}],
    ["ignores a report from before the rollback", reverting, [node("a", { problem: "crashed" })], 10_000, {}],
    [
      "requires the worker that rolls back to be healthy",
      reverting,
      [node("a", { onProbation: true }, down)],
      10_000,
      { message: "a has the old binary on probation; waiting: a is down" },
    ],
    [
      "gives up on a node that cannot roll back",
      { ...reverting, lost: ["b"] },
      [node("a", { desiredBinary: "old", problem: "full" })],
      0,
      { step: undefined, lost: ["b", "a"], message: "a: full" },
    ],
  ])("%s", (_title, fields, nodes, afterMs, change) => {
    const planner = new UpgradePlanner();
    const upgrade = { ...begun, ...fields };
    planner.next(upgrade, nodes, 1_000);
    expect(planner.next(upgrade, nodes, 1_000 + afterMs)).toEqual({ ...upgrade, ...change });
  });

  test.each([
    ["preparing", "preparing"],
    ["upgrading", "failed"],
  ] as const)("while %s, a late download on another node leads to %s", (phase, expected) => {
    const planner = new UpgradePlanner();
    planner.next({ ...begun, phase }, [copying, node("c")], 0);
    expect(planner.next({ ...begun, phase }, [copying, node("c", {})], upgradeStallMsMax + 1).phase).toBe(expected);
  });

  test("marks an upgrade as failed if it is aborted during preparation", () => {
    expect(rollBackUpgrade(begun, "aborted")).toEqual({
      ...begun,
      phase: "failed",
      message: "aborted; no node was changed",
    });
  });
});

test("waiting nodes poll less often in large clusters, and skipped nodes get no instruction", () => {
  const upgrade: Upgrade = { ...begun, without: ["c"], step: { node: "a", action: "try" } };
  const delays = (name: string) =>
    [1, 100, 10_000].map((count) => upgradeInstructionFor(upgrade, name, count)?.pollIntervalMs);
  expect(delays("a")).toEqual([250, 250, 250]);
  expect(delays("b")).toEqual([250, 500, 20_000]);
  expect(upgradeInstructionFor(upgrade, "c", 1)).toBeUndefined();
});

test("a node skips the prepare phase during a rollback", () => {
  const instruction = upgradeInstructionFor({ ...begun, phase: "rollingBack" }, "a", 1)!;
  expect(planNodeUpgrade(instruction, { ...prepared, isPrepared: false })).toBe("wait");
});

test("an upgrade status message lists at most three nodes", () => {
  expect(formatNodeNames(["a", "b", "c", "d", "e"].map((name) => ({ name })))).toBe("a, b, c and 2 more");
});
