/**
 * Runs etcd's robustness checker on traffic to three servers while they are killed, partitioned and replaced.
 * test/clients/etcd-robustness records the traffic.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { builtGoBinary } from "#scripts/go-binaries.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const checker = builtGoBinary("etcd-robustness");
const waitMs = 300_000;
/** How long the traffic runs under each fault, and between faults. */
const phaseMs = 3_000;

interface Member {
  readonly id: unknown;
  readonly name: string;
  readonly role: string;
  readonly isActive?: boolean;
}

describe.skipIf(cannotRun(skipReason, !checker && "etcd-robustness is not built"))("etcd's robustness checker", () => {
  let segment: NetworkSegment;
  let nodes: readonly Cluster[];

  const indexOf = ({ name }: Member) => segment.machines.findIndex((machine) => machine.name === name);
  const membersSeenBy = async (node: Cluster): Promise<readonly Member[]> =>
    JSON.parse((await node.cli(["member", "list", "-o", "json"])).stdout);

  /** Waits until all three servers are voters, and returns the leader. */
  const healthyLeader = (): Promise<Member> =>
    eventually(
      "three active voters",
      async () => {
        const members = await membersSeenBy(nodes[0]!);
        const voters = members.filter(({ role, isActive }) => role !== "learner" && isActive !== false);
        return voters.length === 3 && members.find(({ role }) => role === "leader");
      },
      waitMs,
      200,
    );

  async function joinCluster(index: number, peer: number): Promise<void> {
    const { stdout: token } = await nodes[peer]!.cli(["token", "create"]);
    await nodes[index]!.join(segment.machines[peer]!.address, token.trim());
  }

  /** Waits until the other servers elect a new leader, which shows that the fault took effect. */
  const leaderIsReplaced = (leader: Member) =>
    eventually(
      "another server leads",
      async () => {
        const members = await membersSeenBy(nodes[(indexOf(leader) + 1) % 3]!);
        return members.some(({ name, role }) => role === "leader" && name !== leader.name);
      },
      waitMs,
      200,
    );

  const restart = (index: number) => (index === 0 ? nodes[0]!.start() : nodes[index]!.join());

  async function killLeader(leader: Member): Promise<void> {
    await nodes[indexOf(leader)]!.crash();
    await leaderIsReplaced(leader);
    await restart(indexOf(leader));
  }

  async function killAll(): Promise<void> {
    await Promise.all(nodes.map((node) => node.crash()));
    await Promise.all(nodes.map((_, index) => restart(index)));
  }

  /** Clients can still reach the old leader, which must not serve stale state. */
  async function isolateLeader(leader: Member): Promise<void> {
    const isolated = segment.machines[indexOf(leader)]!;
    const others = segment.machines.filter((machine) => machine !== isolated);
    isolated.setDeaf(others);
    for (const machine of others) machine.setDeaf([isolated]);
    await leaderIsReplaced(leader);
    await Bun.sleep(phaseMs);
    for (const machine of segment.machines) machine.setDeaf([]);
  }

  async function replaceMember(): Promise<void> {
    const memberOfM3 = async () => (await membersSeenBy(nodes[0]!)).find(({ name }) => name === "m3");
    const before = await memberOfM3();
    await nodes[2]!.crash();
    await eventually(
      "m3 is removed",
      async () => {
        await nodes[0]!.cli(["member", "remove", "m3"]);
        return (await memberOfM3()) === undefined;
      },
      waitMs,
      500,
    );
    await joinCluster(2, 0);
    expect((await memberOfM3())!.id).not.toEqual(before!.id);
  }

  beforeAll(async () => {
    segment = new NetworkSegment(3);
    const flags = ["--runtime", "simulated", "--disable", "proxy,dns", "--log-level", "warn"];
    nodes = segment.machines.map(({ name, address, inside }) => {
      const own = ["--node-name", name, "--etcd-listen", `${address}:2379`];
      return new Cluster([...own, ...flags], { bind: "0.0.0.0", wrap: inside });
    });
    await nodes[0]!.start();
    for (const index of [1, 2]) await joinCluster(index, 0);
  }, waitMs);

  afterAll(async () => {
    for (const node of nodes) await node[Symbol.asyncDispose]();
    segment[Symbol.dispose]();
  }, waitMs);

  const illegal = expect.stringContaining("linearization: Failure: illegal");
  const planted = {
    "wrong value": illegal,
    "stale read": illegal,
    "wrong value at a revision": expect.stringContaining("serializable: Failure"),
    "lost event": expect.stringContaining("broke Reliable"),
  };

  test.each([
    ["Kubernetes", planted],
    ["EtcdPutDeleteLease", { ...planted, "late revision of a revocation": illegal }],
  ])("accepts the traffic %s, and detects injected errors", async (profile, expected) => {
    await healthyLeader();
    const endpoints = segment.machines.map(({ address }) => `https://${address}:2379`);
    await using traffic = Bun.spawn([checker!, profile, join(nodes[0]!.dataDirectory, "pki"), ...endpoints], {
      stdin: "pipe",
      stderr: "inherit",
    });
    const output = traffic.stdout.pipeThrough(new TextDecoderStream()).values();
    expect((await output.next()).value).toBe("started\n");
    for (const fault of [killLeader, isolateLeader, replaceMember, killAll]) {
      await Bun.sleep(phaseMs);
      await fault(await healthyLeader());
    }
    await Bun.sleep(phaseMs);
    await traffic.stdin.end();

    const verdict = JSON.parse((await Array.fromAsync(output)).join(""));
    console.log(`${profile}: ${verdict.answered} answered, ${verdict.unanswered} not, ${verdict.watchEvents} events`);
    const success = "Success";
    expect(verdict.parts).toEqual({
      assumptions: success,
      linearization: success,
      watch: success,
      serializable: success,
    });
    expect(verdict.planted).toEqual(expected);
    expect(Math.min(verdict.answered, verdict.watchEvents)).toBeGreaterThan(300);
    expect(verdict.unanswered).toBeGreaterThan(0);
  });
});
