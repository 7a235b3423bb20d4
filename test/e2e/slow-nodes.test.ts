/**
 * Real agents that are starved of CPU must not be treated as dead. test/integration/controllers/slow-nodes.test.ts
 * covers this in simulated time.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { loadavg } from "node:os";
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { descendants } from "./node-inspection.ts";

/** Target number of runnable processes, including unrelated ones. */
const load = 50;
/** A dead node's pods are replaced after 9 seconds. */
const faultMs = 30_000;
const slowMs = 180_000;
const replicas = 9;

interface PodLine {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly phase: string };
}

describe.skipIf(cannotRun(skipReason))(`with a load average of ${load}`, () => {
  const agents = new Map<string, Cluster>();
  const busy: Bun.Subprocess[] = [];
  let segment: NetworkSegment;

  const first = (): Cluster => agents.get("m1")!;
  const machine = (name: string): SegmentMachine => segment.machines.find((each) => each.name === name)!;
  const isReady = async (name: string): Promise<boolean> =>
    (await first().must(["get", "node", name])).includes(" Ready");

  /** Returns the node of each running pod that is not terminating. */
  const running = async (): Promise<ReadonlyMap<string, string>> => {
    // Connecting may take longer than kubectl's timeout.
    const json = await eventually("kubectl lists pods", () => first().must(["get", "pods", "-o", "json"]), slowMs);
    const { items } = JSON.parse(json) as { items: readonly PodLine[] };
    const living = items.filter(({ metadata, status }) => !metadata.deletionTimestamp && status.phase === "Running");
    return new Map(living.map(({ metadata, spec }) => [metadata.uid, spec.nodeName] as const).sort());
  };

  /** Checks that the cluster notices the fault, and that the node keeps its pods. */
  const keepsItsPods = async (name: string, begin: () => void, end: () => void): Promise<void> => {
    const before = await running();
    expect([...before.values()]).toContain(name);
    begin();
    try {
      await Bun.sleep(faultMs);
      await eventually("the node is not ready", async () => !(await isReady(name)), slowMs);
      expect(await running()).toEqual(before);
    } finally {
      end();
    }
    await eventually("the node is ready", () => isReady(name), slowMs);
    expect(await running()).toEqual(before);
  };

  beforeAll(async () => {
    segment = new NetworkSegment(3);
    for (const { name, inside } of segment.machines) {
      const flags = ["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns"];
      agents.set(name, new Cluster(flags, { bind: "0.0.0.0", wrap: inside }));
    }
    await first().start();
    const { stdout: token } = await first().cli(["token", "create", "--uses", "2"]);
    for (const name of ["m2", "m3"]) await agents.get(name)!.join(machine("m1").address, token.trim());
    await first().must(["create", "deployment", "web", "--image=example.com/web", `--replicas=${replicas}`]);
    await eventually("all pods run", async () => (await running()).size === replicas, slowMs);
    const missing = load - loadavg()[0]!;
    for (let i = 0; i < missing; i++) busy.push(Bun.spawn(["sh", "-c", "while :; do :; done"]));
  });

  afterAll(async () => {
    for (const process of busy) process.kill("SIGKILL");
    for (const agent of agents.values()) await agent[Symbol.asyncDispose]();
    segment?.[Symbol.dispose]();
  });

  test("an agent that is paused keeps its pods", async () => {
    const { pid } = agents.get("m2")!.agent!;
    const pids = [pid, ...descendants(pid).map((each) => each.pid)];
    const signal = (how: "SIGSTOP" | "SIGCONT") => () => pids.forEach((each) => process.kill(each, how));
    await keepsItsPods("m2", signal("SIGSTOP"), signal("SIGCONT"));
  });

  test("a node that is partitioned only from the leader keeps its pods", async () => {
    const { stdout } = await first().cli(["member", "list", "-o", "json"]);
    const members = JSON.parse(stdout) as readonly { readonly name: string; readonly role: string }[];
    const leader = members.find(({ role }) => role === "leader")!.name;
    const victim = leader === "m3" ? "m2" : "m3";
    const cut = (): void => {
      machine(victim).setDeaf([machine(leader)]);
      machine(leader).setDeaf([machine(victim)]);
    };
    const connect = (): void => [victim, leader].forEach((name) => machine(name).setDeaf([]));
    await keepsItsPods(victim, cut, connect);
  });

  test("the pods of a dead machine are replaced", async () => {
    expect([...(await running()).values()]).toContain("m3");
    machine("m3").setConnected(false);
    const areReplaced = async (): Promise<boolean> => {
      const nodes = [...(await running()).values()];
      return nodes.length === replicas && !nodes.includes("m3");
    };
    await eventually("all pods run elsewhere", areReplaced, slowMs);
  });
});
