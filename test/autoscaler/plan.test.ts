/** Tests individual node autoscaler decisions. */
import { describe, expect, test } from "bun:test";
import type { DaemonSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { desiredNodeFor, planScaling, nextNodePoolStatus } from "#features/autoscaler/controllers/plan.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { scalingInputOf, machine, node, pod, pool } from "./objects.ts";

type Given = Parameters<typeof scalingInputOf>[0];

const pods = (count: number, cpu: string, spec: Partial<Pod["spec"]> = {}): Pod[] =>
  Array.from({ length: count }, (_, at) => pod(`${cpu}-${at}`, cpu, spec));

/** Returns the pool and pod count for each new machine. */
const added = (given: Given): string[] =>
  planScaling(scalingInputOf(given)).changes.flatMap((each) =>
    each.to === "Starting" ? `${each.pool}:${each.pods?.length}` : [],
  );

const changed = (given: Given): string[] =>
  planScaling(scalingInputOf(given)).changes.map((each) => `${each.machine.name} ${each.to}: ${each.why}`);

describe("scale-up", () => {
  test("adds nodes only for the pods that do not fit the existing capacity", () => {
    expect(added({ pools: [pool("a")], nodes: [node("n")], pods: pods(13, "1") })).toEqual(["a:4", "a:4", "a:1"]);
  });

  test("chooses the pool with the lowest price per pod, then the next cheapest", () => {
    const pools = [
      pool("small", { price: 1 }),
      pool("large", { price: 3, capacity: { cpu: 16, memory: "1Gi" }, maxNodes: 1 }),
    ];
    expect(added({ pools, pods: pods(2, "1") })).toEqual(["small:2"]);
    expect(added({ pools, pods: pods(20, "1") })).toEqual(["large:16", "small:4"]);
  });

  test("honors node selectors, taints and anti-affinity", () => {
    const taints = [{ key: "gpu", effect: "NoSchedule" as const }];
    const pools = [pool("plain"), pool("gpu", { labels: { gpu: "yes" }, taints, price: 0 })];
    const wanting = { nodeSelector: { gpu: "yes" }, tolerations: [{ key: "gpu", operator: "Exists" as const }] };
    expect(added({ pools, pods: [pod("p", "1"), pod("q", "1", wanting, "train")] })).toEqual(["gpu:1", "plain:1"]);
    const term = { labelSelector: { matchLabels: { app: "web" } }, topologyKey: "kubernetes.io/hostname" };
    const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    expect(added({ pools, pods: pods(2, "1", { affinity }) })).toEqual(["plain:1", "plain:1"]);
  });

  test("reserves capacity for DaemonSets", () => {
    const spec = { selector: {}, template: { spec: pod("d", "1").spec } };
    const daemonSets: DaemonSet[] = [{ metadata: { name: "d", namespace: "default", uid: "d" }, spec }];
    expect(added({ pools: [pool("a")], daemonSets, pods: pods(4, "1") })).toEqual(["a:3", "a:1"]);
  });

  test("ignores a DaemonSet's anti-affinity, which a quota may keep from ever reaching a node", () => {
    const term = { labelSelector: {}, namespaceSelector: {}, topologyKey: "kubernetes.io/hostname" };
    const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    const spec = { selector: {}, template: { spec: pod("d", "1", { affinity }).spec } };
    const daemonSets: DaemonSet[] = [{ metadata: { name: "d", namespace: "preview", uid: "d" }, spec }];
    expect(added({ pools: [pool("a")], daemonSets, pods: pods(1, "1") })).toEqual(["a:1"]);
  });

  test("counts the capacity of machines that are starting", () => {
    expect(added({ pools: [pool("a", {}, [machine("m", "Starting")])], pods: pods(5, "1") })).toEqual(["a:1"]);
  });

  test("scales a pool up to minNodes, with hosts that no other pool uses", () => {
    const provider = { ssh: { user: "root", keyFile: "k", machines: [{ host: "h1" }, { host: "h2" }] } };
    const pools = [
      pool("a", { provider }, [{ ...machine("m", "Starting"), host: "h1" }]),
      pool("b", { provider, minNodes: 2 }),
    ];
    expect(planScaling(scalingInputOf({ pools })).changes.map((each) => [each.pool, each.machine.host])).toEqual([
      ["b", "h2"],
    ]);
  });

  test("reports why no node pool fits the pod", () => {
    const plan = planScaling(
      scalingInputOf({ pools: [pool("small"), pool("full", { maxNodes: 0 })], pods: pods(1, "5") }),
    );
    expect([plan.changes, plan.unhelped.length, plan.blockers]).toEqual([
      [],
      1,
      ["small: the pod would not fit", "full: it has reached maxNodes (0)"],
    ]);
  });

  test("trusts the last real node's capacity over the pool's spec", () => {
    const lying = pool("a", {}, [machine("m", "Starting")]);
    const input = scalingInputOf({ pools: [lying], nodes: [node("m", 1)], pods: pods(1, "3") });
    const plan = planScaling(input);
    expect([plan.changes.map(({ to }) => to), plan.unhelped.length]).toEqual([["Running"], 1]);
    expect(nextNodePoolStatus(lying, plan.changes, input).allocatable?.["cpu"]).toBe("1");
  });
});

describe("a provider", () => {
  const cheap = (ageSeconds: number) => pool("cheap", { price: 0 }, [machine("m", "Starting", ageSeconds)]);
  const refused = new Map([["m", { verb: "create", error: "sold out" } as const]]);

  test("that fails, or whose machine never joins, causes a fallback to another pool", () => {
    const given = { pools: [cheap(0), pool("dear")], pods: pods(1, "1") };
    expect(changed({ ...given, outcomes: refused })[0]).toBe("m Deleting: the provider failed: sold out");
    expect(added({ ...given, outcomes: refused })).toEqual(["dear:1"]);
    expect(added({ ...given, pools: [cheap(599), pool("dear")] })).toEqual([]);
    expect(added({ ...given, pools: [cheap(601), pool("dear")] })).toEqual(["dear:1"]);
  });

  test("backs off exponentially after failures", () => {
    const failing = { ...cheap(0), status: { ...cheap(0).status, failures: 2 } };
    const input = scalingInputOf({ pools: [failing], outcomes: refused });
    expect(nextNodePoolStatus(failing, planScaling(input).changes, input)).toMatchObject({
      failures: 3,
      retryTime: "2027-01-01T00:02:00Z",
      conditions: [{ type: "Ready", status: "False", reason: "ProviderFailed" }],
    });
  });
});

describe("scale-down", () => {
  const onM = pod("p", "1", { nodeName: "m" });
  const annotated = (annotations: Record<string, string>): Pod => ({
    ...onM,
    metadata: { ...onM.metadata, annotations },
  });
  const given = (state: Parameters<typeof machine>[1], ageSeconds: number, more: Given = {}): Given => ({
    pools: [pool("a", {}, [machine("m", state, ageSeconds)])],
    nodes: [node("m"), node("other")],
    pods: [onM],
    ...more,
  });
  const cordoned: Node = { ...node("m"), spec: { unschedulable: true } };

  test("marks an unneeded node, waits, then drains and deletes it", () => {
    expect(changed(given("Running", 0))).toEqual(["m Unneeded: its pod fits on other nodes"]);
    expect(changed(given("Unneeded", 299))).toEqual([]);
    expect(changed(given("Unneeded", 300))).toEqual(["m Draining: its pod fits on other nodes"]);
    expect(planScaling(scalingInputOf(given("Draining", 0))).evictions).toEqual([onM]);
    expect(changed(given("Draining", 0, { pods: [] }))).toEqual([]);
    expect(changed(given("Draining", 0, { pods: [], nodes: [cordoned] }))).toEqual(["m Deleting: it is empty"]);
  });

  const budget = { metadata: namespacedMeta({ name: "b" }), spec: { selector: {} } };
  test.each<readonly [string, Given]>([
    ["fits on no other node", { nodes: [node("m")] }],
    [
      "fits on no other node",
      {
        nodes: [node("m"), node("other", 1)],
        pods: [onM, pod("q", "1", { nodeSelector: { "kubernetes.io/hostname": "other" } })],
      },
    ],
    ["75% of its resources are requested", { pods: [pod("p", "3", { nodeName: "m" })] }],
    ["has no controller", { pods: [{ ...onM, metadata: { ...onM.metadata, ownerReferences: [] } }] }],
    ['safe-to-evict: "false"', { pods: [annotated({ "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" })] }],
    ["has files on the node", { pods: [pod("p", "1", { nodeName: "m", volumes: [{ name: "v", emptyDir: {} }] })] }],
    ["disruption budget b", { budgetsOf: () => [budget] }],
    ["the data of a PersistentVolume", { pods: [], nodesWithVolumes: new Set(["m"]) }],
    ["must have 1 nodes", { pods: [], pools: [pool("a", { minNodes: 1 }, [machine("m", "Unneeded", 999)])] }],
  ])("keeps a node, with the reason: %s", (why, more) => {
    expect(changed(given("Unneeded", 999, more))).toEqual([expect.stringMatching(`^m Running: .*${why}`)]);
  });

  test("aborts a drain that does not finish", () => {
    expect(changed(given("Draining", 601))).toEqual(["m Running: its pods were not evicted within 600 seconds"]);
  });

  test("never plans to move pods to a node that is also being removed or is still starting", () => {
    const pools = [pool("a", {}, [machine("m"), machine("other"), machine("new", "Starting")])];
    const both = [onM, pod("q", "1", { nodeName: "other" })];
    expect(changed(given("Running", 0, { pools, pods: both }))).toEqual(["m Unneeded: its pod fits on other nodes"]);
  });

  test("removes only its own cordon", () => {
    const draining = desiredNodeFor(pool("a"), machine("m", "Draining"), node("m"));
    expect(draining.spec).toMatchObject({ unschedulable: true, taints: [{ key: "kubun.dev/scale-down-candidate" }] });
    expect(desiredNodeFor(pool("a"), machine("m"), draining).spec).toEqual({ taints: [] });
    expect(desiredNodeFor(pool("a"), machine("m"), cordoned).spec?.unschedulable).toBe(true);
  });
});
