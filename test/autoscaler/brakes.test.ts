/** Tests each case in which the node autoscaler deletes a machine, and the safeguards that prevent it. */
import { describe, expect, test } from "bun:test";
import { type ClusterImage, formatTime, imageKey, imageReportAnnotation } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Machine, NodePool, NodePoolSpec } from "#features/autoscaler/api/index.ts";
import { machinesOf, type ProviderResult } from "#features/autoscaler/controllers/input.ts";
import { desiredNodeFor, planNodePoolStatus, planScaling } from "#features/autoscaler/controllers/plan.ts";
import { scalingInputOf, machine, node, pod, pool, startMs } from "./objects.ts";

type Given = Parameters<typeof scalingInputOf>[0];

function lost(name: string, seconds = 601): Node {
  const conditions = [{ type: "Ready", status: "Unknown", lastTransitionTime: formatTime(startMs - seconds * 1000) }];
  return { ...node(name), status: { ...node(name).status, conditions } };
}

const namesOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

/** A pool whose machines are created and deleted one step after the plan requests it. */
class Site {
  pool: NodePool;
  readonly nodes: Map<string, Node>;
  readonly log: string[] = [];
  /** New machines become nodes only while this is true. */
  canJoin = true;
  #nowMs = startMs;
  readonly #given: Given;
  readonly #outcomes = new Map<string, ProviderResult>();

  constructor(own: NodePool, given: Given) {
    this.pool = own;
    this.nodes = new Map(given.nodes?.map((each) => [each.metadata.name, each]));
    this.#given = given;
  }

  /** The first `unready` of the `total` nodes are lost. The ready ones are not removed for being empty. */
  static withLost(unready: number, total: number, spec: Partial<NodePoolSpec> = {}, others: Node[] = []): Site {
    const names = namesOf("m", total);
    const nodes = names.map((name, at) => (at < unready ? lost(name) : node(name)));
    const scaleDown = { idleSeconds: 1e6, cooldownSeconds: 0, utilizationThresholdPercent: 70 };
    const machines = names.map((name) => machine(name));
    return new Site(pool("a", { maxNodes: 30, scaleDown, ...spec }, machines), { nodes: [...nodes, ...others] });
  }

  get deleted(): readonly string[] {
    return this.log.flatMap((line) => /^Deleting (m\d*)$/.exec(line)?.[1] ?? []);
  }

  messageOf(type: string): string | undefined {
    return this.pool.status?.conditions?.find((each) => each.type === type && each.status === "True")?.message;
  }

  run(minutes: number): this {
    for (let step = 0; step < minutes; step++) this.#step();
    return this;
  }

  #step(): void {
    const outcomes = new Map([...(this.#given.outcomes ?? []), ...this.#outcomes]);
    const nodes = [...this.nodes.values()];
    const input = scalingInputOf({ ...this.#given, pools: [this.pool], nodes, outcomes, nowMs: this.#nowMs });
    const plan = planScaling(input);
    for (const { machine: changed, to } of plan.changes) {
      if (to === "Gone") this.nodes.delete(changed.name);
      const name = changed.name.startsWith("a-") ? "new" : changed.name;
      if (to === "Starting" || to === "Deleting" || (to === "Running" && name === "new"))
        this.log.push(`${to} ${name}`);
    }
    this.pool = { ...this.pool, status: planNodePoolStatus(this.pool, plan, input) };
    for (const each of machinesOf(this.pool)) {
      const known = this.nodes.get(each.name);
      if (known) this.nodes.set(each.name, desiredNodeFor(this.pool, each, known));
      else if (each.state === "Starting" && this.canJoin) this.nodes.set(each.name, node(each.name));
      if (each.state === "Deleting") this.#outcomes.set(each.name, { verb: "delete" });
    }
    this.#nowMs += 60_000;
  }
}

const deleting = (own: NodePool): NodePool => ({
  ...own,
  metadata: { ...own.metadata, deletionTimestamp: formatTime(startMs) },
});

describe("a node pool", () => {
  test.each([
    [1, 1],
    [2, 2],
    [3, 3],
    [2, 3],
    [2, 4],
    [10, 20],
    [20, 20],
  ])("halts when %i of its %i nodes are not ready", (unready, total) => {
    const site = Site.withLost(unready, total, { minNodes: total }).run(12);
    expect(site.log).toEqual([]);
    expect(site.messageOf("Halted")).toStartWith(`${unready} of the ${total} nodes of the pool`);
  });

  test.each([
    [1, 2],
    [2, 5],
    [9, 20],
  ])("does not halt when %i of its %i nodes are not ready", (unready, total) => {
    const site = Site.withLost(unready, total).run(1);
    expect([site.deleted, site.messageOf("Halted")]).toEqual([["m0"], undefined]);
  });

  test("halts when a large share of the cluster is not ready", () => {
    const others = (count: number) => namesOf("other", count).map((name) => lost(name));
    expect(Site.withLost(1, 3, {}, others(2)).run(1).deleted).toEqual(["m0"]);
    const site = Site.withLost(1, 3, {}, others(3)).run(3);
    expect([site.deleted, site.messageOf("Halted")]).toEqual([[], "4 of the 6 nodes of the cluster are not ready"]);
  });

  test("keeps its idle nodes while halted, even if it is deleted", () => {
    const site = Site.withLost(2, 3);
    site.pool = deleting(site.pool);
    expect(site.run(20).deleted).toEqual([]);
  });

  test("gives the last nodes time to return after an outage", () => {
    const site = Site.withLost(3, 3).run(2);
    for (const name of ["m1", "m2"]) site.nodes.set(name, node(name));
    expect([site.run(11).deleted, site.messageOf("Halted")]).toEqual([[], undefined]);
    expect(site.run(1).deleted).toEqual(["m0"]);
  });

  test("remains halted until an administrator deletes the Node of a lost machine", () => {
    const site = Site.withLost(1, 1, { minNodes: 1, maxNodes: 1 }).run(2);
    site.nodes.delete("m0");
    expect(site.run(4).log).toEqual(["Deleting m0", "Starting new", "Running new"]);
    expect(site.messageOf("Halted")).toBeUndefined();
  });
});

describe("lost machines", () => {
  test("are replaced one at a time, each after its replacement is ready", () => {
    const turn = (name: string) => ["Starting new", "Running new", `Deleting ${name}`];
    expect(Site.withLost(3, 10, { minNodes: 10 }).run(12).log).toEqual(["m0", "m1", "m2"].flatMap(turn));
  });

  test("are kept while no replacement becomes ready", () => {
    const site = Site.withLost(2, 5, { minNodes: 5 });
    site.canJoin = false;
    expect(site.run(40).deleted).toEqual([]);
    expect(site.log).toContain("Deleting new");
  });

  test("are kept while the machine for their pods is starting", () => {
    const nodes = [lost("m0"), lost("m1"), ...namesOf("full", 3).map((name) => node(name, 0))];
    const machines = nodes.map(({ metadata }) => machine(metadata.name));
    const site = new Site(pool("a", { minNodes: 3, maxNodes: 5 }, machines), { nodes, pods: [pod("p", "5")] });
    site.pool = { ...site.pool, spec: { ...site.pool.spec, capacity: { cpu: 8, memory: "1Gi" } } };
    site.canJoin = false;
    expect(site.run(10).log).toEqual(["Deleting m0", "Starting new"]);
  });

  test("are not deleted below minNodes, and the pool reports DeletionBlocked", () => {
    const site = Site.withLost(1, 3, { minNodes: 3, maxNodes: 3 }).run(3);
    expect([site.log, site.messageOf("DeletionBlocked")]).toEqual([[], expect.stringMatching(/^m0: .*no capacity/)]);
    site.pool = { ...site.pool, spec: { ...site.pool.spec, maxNodes: 4 } };
    expect([site.run(4).deleted, site.messageOf("DeletionBlocked")]).toEqual([["m0"], undefined]);
  });

  test("are excluded from idle scale-down, and do not count toward minNodes", () => {
    const machines = ["m0", "m1", "m2"].map((name) => machine(name, "Unneeded", 999));
    const site = new Site(pool("a", { minNodes: 2 }, machines), { nodes: [lost("m0", 0), node("m1"), node("m2")] });
    expect(site.run(11).deleted).toEqual([]);
    expect(site.run(20).deleted).toEqual(["m0"]);
  });

  test("are removed before idle nodes whose removal would halt the pool", () => {
    const site = new Site(pool("a", {}, [machine("m0"), machine("m1")]), { nodes: [lost("m0", 0), node("m1")] });
    expect(site.run(25).deleted).toEqual(["m0", "m1"]);
  });

  test("are kept if a pod has local data on them", () => {
    const pods = [pod("p", "1", { nodeName: "m0", volumes: [{ name: "v", hostPath: { path: "/data" } }] })];
    const own = pool("a", { minNodes: 1 }, [machine("m0"), machine("m1")]);
    const site = new Site(own, { nodes: [lost("m0"), node("m1")], pods }).run(3);
    expect([site.deleted, site.messageOf("DeletionBlocked")]).toEqual([[], expect.stringContaining("has files")]);
  });
});

const reference = "docker.io/library/web:1";
const imageOn = (nodeName: string) =>
  ({ metadata: {}, spec: { reference, nodeName, digest: "sha256:0123456789ab" } }) as ClusterImage;

describe("a protected machine", () => {
  interface Path {
    readonly state?: Machine["state"];
    readonly node?: Node;
    readonly spec?: Partial<NodePoolSpec>;
    readonly isPoolDeleted?: true;
    readonly outcome?: ProviderResult;
    /** The machine should go, so the pool reports that it stays. */
    readonly isReported?: true;
  }
  const paths: Readonly<Record<string, Path>> = {
    "it is idle": { node: node("m") },
    "its node is lost": { node: lost("m"), isReported: true },
    "its Node is deleted": { isReported: true },
    "its start takes too long": { state: "Starting", node: lost("m"), isReported: true },
    "its provider reports a failed start": {
      state: "Starting",
      node: lost("m"),
      outcome: { verb: "create", error: "no" },
      isReported: true,
    },
    "its pool shrinks": { node: node("m"), spec: { maxNodes: 0 }, isReported: true },
    "its pool is deleted": { node: node("m"), isPoolDeleted: true, isReported: true },
    "its deletion is repeated": { state: "Deleting", node: node("m"), outcome: { verb: "delete", error: "no" } },
  };
  const annotation = "cluster-autoscaler.kubernetes.io/scale-down-disabled";
  const label = "kubun.dev/keep-pods";
  const protections: Readonly<Record<string, Given>> = {
    PersistentVolume: { nodesWithVolumes: new Set(["m"]) },
    VolumeSnapshot: { nodesWithSnapshots: new Set(["m"]) },
    standby: { nodesWithStandbyCopies: new Set(["m"]) },
    Backup: { nodesWithBackups: new Set(["m"]) },
    [reference]: { loadedImages: [imageOn("m")] },
    [annotation]: {},
    [label]: {},
  };

  function run(path: Path, protection?: string): Site {
    const annotations: Record<string, string> = protection === annotation ? { [annotation]: "true" } : {};
    const labels = { ...path.node?.metadata.labels, [label]: String(protection === label) };
    const own = path.node ? [{ ...path.node, metadata: { ...path.node.metadata, annotations, labels } }] : [];
    const ageSeconds = path.outcome ? 0 : 601;
    const both = pool("a", path.spec, [machine("m", path.state, ageSeconds), machine("busy")]);
    const site = new Site(path.isPoolDeleted ? deleting(both) : both, {
      ...protections[protection ?? ""],
      nodes: [...own, node("busy")],
      pods: [pod("p", "1", { nodeName: "busy", nodeSelector: { "kubernetes.io/hostname": "busy" } })],
      outcomes: new Map(path.outcome ? [["m", path.outcome]] : []),
    });
    return site.run(12);
  }

  test.each(Object.entries(paths))("is kept when %s, while an unprotected machine is deleted", (_, path) => {
    const isKept = (site: Site) => machinesOf(site.pool).some(({ name }) => name === "m");
    expect(isKept(run(path))).toBe(false);
    // The annotation and the label are deleted with their Node.
    for (const protection of Object.keys(protections).filter(
      (each) => path.node || ![annotation, label].includes(each),
    )) {
      const site = run(path, protection);
      const isReported = site.messageOf("DeletionBlocked")?.includes(protection) ?? false;
      expect([protection, isKept(site), isReported]).toEqual([protection, true, path.isReported ?? false]);
    }
  });
});

test("a machine that has pods does not count as a failed start", () => {
  const pools = [pool("a", {}, [machine("m", "Starting", 601)])];
  const { changes } = planScaling(
    scalingInputOf({ pools, nodes: [lost("m")], pods: [pod("p", "1", { nodeName: "m" })] }),
  );
  expect(changes.map(({ to, why }) => `${to}: ${why}`)).toEqual(["Running: it has pods"]);
});

test("a node pool reports a failed machine deletion", () => {
  const outcomes = new Map([["m", { verb: "delete", error: "denied" } as const]]);
  const site = new Site(pool("a", {}, [machine("m", "Deleting")]), { outcomes }).run(1);
  expect(site.messageOf("DeletionBlocked")).toBe("m: the provider failed to delete it: denied");
});

describe("idle machines with a loaded image", () => {
  const holding = (base: Node, key = imageKey(imageOn("m1"))): Node => ({
    ...base,
    metadata: { ...base.metadata, annotations: { [imageReportAnnotation]: JSON.stringify({ stored: [key] }) } },
  });
  const deletedBeside = (other: Node) => {
    const nodes = [holding(node("m0")), holding(node("m1")), other];
    return new Site(pool("a", {}, [machine("m0"), machine("m1")]), { nodes, loadedImages: [imageOn("m1")] }).run(10)
      .deleted;
  };

  test("are all removed if another ready node has the image", () => {
    expect(deletedBeside(holding(node("server")))).toEqual(["m0", "m1"]);
  });

  test.each([
    ["lacks it", node("server")],
    ["is not ready", holding(lost("server"))],
    ["has another version", holding(node("server"), "another")],
  ])("are removed except for one if the other node %s", (_, other) => {
    expect(deletedBeside(other)).toEqual(["m1"]);
  });
});
