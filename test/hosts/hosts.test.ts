/** On each host, either the application works, or `agent status` reports the cause and a remedy that works. */
import { afterAll, describe, expect, test } from "bun:test";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { skipReason } from "../e2e/harness.ts";
import { run } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import {
  suggestedCommandIn,
  overlayHostConfig,
  waitForHealthyHost,
  waitForHostProblem,
  waitMs,
} from "./expectations.ts";
import { Host } from "./host.ts";
import { type HostFault, type HostProfile, hostProfiles } from "./profiles.ts";

const carryOut = (host: Host, step: HostProfile["before"]) => (typeof step === "string" ? host.sh(step) : step?.(host));

describe.skipIf(cannotRun(skipReason))("a host with", () => {
  const server = Bun.serve({ port: 0, fetch: () => new Response("outside\n") });
  afterAll(() => server.stop(true));

  async function works(host: Host): Promise<void> {
    const outside = `http://${gatewayAddress}:${server.port}/`;
    await eventually("the application", () => host.tryApplication(outside).then(() => true), waitMs);
    // A node with a new address restarts, while its pods keep serving.
    const readAddress = () => host.node.must(["get", "nodes", "-o", "jsonpath={..addresses[0].address}"]);
    await eventually("the node's address", async () => (await readAddress()) === host.address, waitMs);
    await waitForHealthyHost(host);
  }

  async function suffer(host: Host, { cause, problem, remedy }: HostFault): Promise<void> {
    await carryOut(host, cause);
    const { code, remedy: printed } = await waitForHostProblem(host, problem);
    await eventually("an Event", async () => problem.test(await host.node.must(["get", "events", "-A"])), waitMs);
    const metrics = () => host.node.must(["get", "--raw", "/metrics"]);
    await eventually("a metric", async () => (await metrics()).includes(`kubun_node_problem{node="m1",code="${code}"`));
    await carryOut(host, remedy ?? suggestedCommandIn(printed));
  }

  test.each(Object.keys(hostProfiles))("%s runs a working node", async (name) => {
    const { before, afterStart, changes = [], rules, closesPorts } = hostProfiles[name]!;
    await using _settings = await overlayHostConfig();
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    await carryOut(host, before);
    const rulesBefore = rules && (await host.sh(rules));
    await host.node.start();
    await carryOut(host, afterStart);
    await eventually("the deployment", () => host.deploy().then(() => true), waitMs);
    await works(host);
    for (const change of changes) {
      await (typeof change === "object" ? suffer(host, change) : carryOut(host, change));
      await works(host);
    }
    if (closesPorts) {
      // The agent listens on its store port, which pods must not reach.
      await expect(host.inPod(`nc -w 2 ${host.address} 2380 </dev/null`)).rejects.toThrow();
      const fromOutside = () => run(["curl", "--noproxy", "*", "--max-time", "2", `http://${host.address}/`]);
      expect((await fromOutside()).code).not.toBe(0);
      await host.sh(
        suggestedCommandIn((await host.check("--machine")).find(({ check }) => check === "firewall")?.message),
      );
      await eventually("the Ingress from outside", async () => (await fromOutside()).stdout === "hello\n");
    }
    if (rules === undefined) return;
    await host.node.stop();
    await host.sh(`${host.node.binary} reset --yes --delete-volumes --data-dir ${host.node.dataDirectory}`);
    // The administrator has opened kubun's ports.
    const lines = (await host.sh(rules)).split("\n").filter((line) => !/6443|8472|80, ?443/.test(line));
    expect(lines).toEqual(rulesBefore!.split("\n"));
  });

  test("a LAN that overlaps the pod CIDR is rejected before anything changes", async () => {
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    await host.sh("ip address add 10.42.0.50/24 dev eth0");
    await expect(host.node.start()).rejects.toThrow(/eth0 has the address 10.42.0.50.*--pod-cidr/);
    expect(await host.sh("ip address show lo")).not.toContain("10.42.");
  });

  test("a data directory on overlayfs is rejected", async () => {
    await using _settings = await overlayHostConfig();
    using segment = new NetworkSegment(1);
    await using host = new Host(segment.machines[0]!);
    const { dataDirectory } = host.node;
    await host.sh(`mkdir /etc/data; rmdir ${dataDirectory}; ln -s /etc/data ${dataDirectory}`);
    await expect(host.node.start()).rejects.toThrow(/is on overlayfs, which cannot hold.*--data-dir/);
  });
});
