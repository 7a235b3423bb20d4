/** Which pods are preempted. Each case also compares the engine with the plain plan. */
import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import {
  testNode,
  testState,
  testPod,
  type SchedulerTestPodOptions,
  type TestState,
  type TestStateOptions,
} from "../test-objects.ts";
import { planScheduling } from "./plan.ts";

interface Placed extends SchedulerTestPodOptions {
  readonly priority?: number;
  readonly startTime?: string;
}

/** A pod that requests one CPU unless `input` say otherwise; nodes have four. */
function pod(name: string, { priority = 0, startTime, ...input }: Placed = {}): Pod {
  const made = testPod(name, { requests: { cpu: "1" }, ...input, spec: { priority, ...input.spec } });
  return startTime ? { ...made, status: { startTime } } : made;
}

function budget(labels: Record<string, string>, disruptionsAllowed: number): PodDisruptionBudget {
  return {
    metadata: namespacedMeta({ name: "b" }),
    spec: { selector: { matchLabels: labels } },
    status: { disruptionsAllowed },
  };
}

function stateWith(pods: readonly Pod[], options: TestStateOptions = {}): TestState {
  return testState(
    ["n1", "n2"].map((name) => testNode(name, { cpu: "4" })),
    pods,
    options,
  );
}

/** `node: victims`, or the message's part about preemption. */
function outcome({ cluster, snapshot, engine }: TestState, wanted: Pod): string {
  const info = cluster.podInfo(wanted);
  const planned = planScheduling(info, snapshot, { seed: 7 });
  expect(planned).toMatchObject(engine.decide(info, { seed: 7 }));
  if (planned.type !== "unschedulable") return planned.type;
  const { preemption, message } = planned;
  if (!preemption) return message.split(" preemption: ")[1]!;
  return `${preemption.nodeName}: ${preemption.victims.map((each) => each.uid.slice("pod-".length)).join()}`;
}

const on = (node: string, names: readonly string[], input: Placed = {}) =>
  names.map((name) => pod(name, { on: node, ...input }));
const full = on("n2", ["x1", "x2", "x3", "x4"], { priority: 100 });

test("preempts the fewest and lowest-priority pods", () => {
  const pods = [...on("n1", ["a", "b"], { priority: 5 }), ...on("n1", ["c", "d"], { priority: 1 }), ...full];
  expect(outcome(stateWith(pods), pod("p", { priority: 10 }))).toMatch(/^n1: [cd]$/);
  expect(outcome(stateWith(pods), pod("p", { priority: 10, requests: { cpu: "2" } }))).toBe("n1: c,d");
  expect(outcome(stateWith(pods), pod("p", { priority: 10, requests: { cpu: "3" } }))).toMatch(/^n1: [ab],c,d$/);
});

test("preempts the newest pod among pods of equal priority", () => {
  const started = (name: string, day: number) => pod(name, { on: "n1", startTime: `2026-01-0${day}T00:00:00Z` });
  const pods = [started("a", 1), started("b", 3), started("c", 2), started("d", 1), ...full];
  expect(outcome(stateWith(pods), pod("p", { priority: 10 }))).toBe("n1: b");
});

test("prefers the node with lower-priority victims, then fewer victims, then newer victims", () => {
  const other = (input: Placed, count = 4) => on("n2", ["e", "f", "g", "h"].slice(0, count), input);
  const mine = on("n1", ["a", "b", "c", "d"], { priority: 3, startTime: "2026-01-01T00:00:00Z" });
  const whole = pod("p", { priority: 10, requests: { cpu: "4" } });
  expect(outcome(stateWith([...mine, ...other({ priority: 2 })]), whole)).toBe("n2: e,f,g,h");
  expect(outcome(stateWith([...mine, ...other({ priority: 3, requests: { cpu: "2" } }, 2)]), whole)).toBe("n2: e,f");
  const late = other({ priority: 3, startTime: "2026-01-02T00:00:00Z" });
  expect(outcome(stateWith([...mine, ...late]), whole)).toBe("n2: e,f,g,h");
});

test("violates a PodDisruptionBudget only as a last resort", () => {
  const guarded = { labels: { app: "db" } };
  const pods = [...on("n1", ["a", "b", "c"], guarded), ...on("n1", ["d"]), ...full];
  const listers = { budgets: () => [budget({ app: "db" }, 0)] };
  expect(outcome(stateWith(pods, { listers }), pod("p", { priority: 10 }))).toBe("n1: d");
  expect(outcome(stateWith(pods, { listers }), pod("p", { priority: 10, requests: { cpu: "2" } }))).toMatch(
    /^n1: [abc],d$/,
  );
  const elsewhere = [...on("n1", ["a", "b", "c", "d"], guarded), ...on("n2", ["e", "f", "g", "h"], { priority: 9 })];
  expect(outcome(stateWith(elsewhere, { listers }), pod("p", { priority: 10 }))).toMatch(/^n2: [efgh]$/);
});

test("the message says why preemption does not help", () => {
  const pods = [...on("n1", ["a", "b", "c", "d"]), ...full];
  expect(outcome(stateWith(pods), pod("p", { priority: 10, spec: { preemptionPolicy: "Never" } }))).toBe(
    "not eligible due to preemptionPolicy=Never.",
  );
  expect(outcome(stateWith(pods), pod("p"))).toBe(
    "0/2 nodes are available: 2 No preemption victims found for incoming pod.",
  );
  expect(outcome(stateWith(pods), pod("p", { priority: 10, requests: { cpu: "5" } }))).toBe(
    "0/2 nodes are available: 2 Preemption is not helpful for scheduling.",
  );
  const half = [...on("n1", ["a"], { priority: 50, requests: { cpu: "2" } }), ...on("n1", ["b", "c"]), ...full];
  expect(outcome(stateWith(half), pod("p", { priority: 10, requests: { cpu: "3" } }))).toBe(
    "0/2 nodes are available: 1 Insufficient cpu, 1 No preemption victims found for incoming pod.",
  );
});

test("a pod does not preempt again while its victims are terminating", () => {
  const state = stateWith([...on("n1", ["a", "b", "c", "d"]), ...full]);
  const wanted = pod("p", { priority: 10 });
  state.cluster.nominate(state.cluster.podInfo(wanted), "n1");
  const victim = pod("a", { on: "n1" });
  state.cluster.assumeUpdate({
    ...victim,
    metadata: { ...victim.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" },
    status: { conditions: [{ type: "DisruptionTarget", status: "True", reason: "PreemptionByScheduler" }] },
  });
  expect(outcome(state, wanted)).toBe("not eligible due to a terminating pod on the nominated node.");
  state.cluster.deletePod("pod-a");
  expect(outcome(state, pod("late", { priority: 5 }))).toMatch(/^n1: [bcd]$/);
  expect(outcome(state, wanted)).toBe("bind");
});

test("preemption resolves anti-affinity", () => {
  const apart = (names: readonly string[]) => ({
    affinity: {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          {
            topologyKey: "kubernetes.io/hostname",
            labelSelector: { matchExpressions: [{ key: "app", operator: "In" as const, values: [...names] }] },
          },
        ],
      },
    },
  });
  const pods = [pod("a", { on: "n1", labels: { app: "web" } }), pod("b", { on: "n1", labels: { app: "db" } }), ...full];
  expect(outcome(stateWith(pods), pod("p", { priority: 10, spec: apart(["web"]) }))).toBe("n1: a");
});

/** An important pod on `n2` is replaced by one like those on `n1`. */
function changeNeighbour({ cluster }: TestState): void {
  cluster.deletePod("pod-x4");
  cluster.putPod(pod("y", { on: "n2", priority: 100, labels: { app: "web" } }));
}

const web = { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: { app: "web" } } };

test("preemption victims are recomputed when other nodes change the topology spread", () => {
  const few = on("n1", ["a", "b"], { labels: { app: "web" } });
  const state = stateWith([...few, ...on("n1", ["c", "d"], { priority: 100 }), ...full]);
  const topologySpreadConstraints = [{ ...web, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" as const }];
  const wanted = pod("p", { priority: 10, labels: { app: "web" }, spec: { topologySpreadConstraints } });
  expect(outcome(state, wanted)).toBe("n1: a,b");
  changeNeighbour(state);
  expect(outcome(state, wanted)).toMatch(/^n1: [ab]$/);
});

test("preemption victims are recomputed when other nodes change pod affinity", () => {
  const few = on("n1", ["a"], { labels: { app: "web" } });
  const state = stateWith([...few, ...on("n1", ["b", "c", "d"], { priority: 100 }), ...full]);
  const affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [web] } };
  const wanted = pod("p", { priority: 10, labels: { app: "web" }, spec: { affinity } });
  // The last matching pod leaves, so the new pod is the first and may go anywhere.
  expect(outcome(state, wanted)).toBe("n1: a");
  changeNeighbour(state);
  expect(outcome(state, wanted)).toContain("1 node(s) didn't match pod affinity rules");
});

test("a pod's own nomination does not prevent it from being requeued", () => {
  const { cluster, engine } = stateWith([...on("n1", ["a", "b", "c", "d"]), ...full]);
  const info = cluster.podInfo(pod("p", { priority: 10, requests: { cpu: "3" } }));
  cluster.nominate(info, "n1");
  const refusedBy = new Set(["NodeResourcesFit" as const]);
  for (const name of ["a", "b", "c"]) cluster.deletePod(`pod-${name}`);
  cluster.deletePod("pod-d");
  expect(engine.mayFitAfterEvent(info, cluster.node("n1")!, refusedBy)).toBe(true);
  expect(engine.mayFitAfterEvent(info, cluster.node("n2")!, refusedBy)).toBe(false);
});
