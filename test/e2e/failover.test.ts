/** Each node stops sending traffic to a peer that it cannot reach, without help from the API server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { skipReason } from "./harness.ts";
import { type PodLocation, ThreeMachines } from "./three-machines.ts";
import { nowMs, Traffic } from "./traffic.ts";

describe.skipIf(cannotRun(skipReason))("when m1 cannot reach the pods on m3, which stays ready", () => {
  let cluster: ThreeMachines;
  let pods: readonly PodLocation[];

  beforeAll(async () => {
    cluster = new ThreeMachines();
    await cluster.start();
    await cluster.spread();
    await cluster.first.must(["create", "ingress", "web", "--rule=/*=web:80"]);
    pods = await cluster.pods();
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const isOnM3 = (pod: string | undefined) => pods.some(({ name, node }) => name === pod && node === "m3");
  /** Changes the rules on m3, because a lost cable would also make the node not ready. */
  const onM3 = (script: string) => mustRun(cluster.machines[2]!.inside(["nft", script]));
  const status = async () => (await cluster.first.cli(["status", "-o", "json"])).stdout;

  test("m1's NodePort and Ingress skip and report those pods until they are reachable", async () => {
    const { address } = cluster.machines[0]!;
    await eventually("the Ingress", () => fetch(`http://${address}/`).then(({ ok }) => ok));
    const options = { address, perSecond: 20, timeoutMs: 60_000 };
    await using nodePort = new Traffic({ ...options, port: 30080 });
    await using ingress = new Traffic({ ...options, port: 80 });
    const reachesM3 = (traffic: Traffic, sinceMs: number) =>
      eventually("answers from m3", async () =>
        traffic.outcomes.some(({ pod, startMs }) => startMs > sinceMs && isOnM3(pod)),
      );
    await reachesM3(nodePort, 0);
    await onM3(
      `add table ip test; add chain ip test in { type filter hook prerouting priority -400; }; add rule ip test in icmp type echo-request counter`,
    );
    await eventually("m1 pings m3", async () => /packets \d\d/.test(await onM3("list table ip test")));

    const podCidr = await cluster.first.must(["get", "node", "m3", "-o", "jsonpath={.spec.podCIDR}"]);
    // The rule also matches tunneled packets, because the nodes switch to VXLAN when their routes fail.
    await onM3(`add rule ip test in ip daddr ${podCidr} ip saddr != ${podCidr} drop`);
    const cutMs = nowMs();
    await eventually("the problem", async () => (await status()).includes("PeerEjected"), 120_000, 3_000);
    await Promise.all([nodePort.settled(), ingress.settled()]);
    expect(await cluster.isReady("m3")).toBe(true);
    const failures = (traffic: Traffic, sinceMs: number) =>
      traffic.outcomes.filter(({ error, startMs }) => error && startMs > sinceMs);
    expect(failures(ingress, 0)).toEqual([]);
    expect(failures(nodePort, cutMs)).toEqual([]);

    await onM3("delete table ip test");
    const repairMs = nowMs();
    await Promise.all([reachesM3(nodePort, repairMs), reachesM3(ingress, repairMs)]);
    await eventually("no problem", async () => !(await status()).includes("PeerEjected"), 120_000, 3_000);
  });
});
